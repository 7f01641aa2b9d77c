/* Tests of withdrawals. Each test plays the server and answers every request itself. */
#include <sys/socket.h>
#include <unistd.h>

#include "broker.h"
#include "clocks.h"

/* A pause that outlasts the wait of TIMES and its answer grace. */
#define LONG_PAUSE MS(60000)
#define RECONNECT_TIME_MS 10000

static void expect_release(pair *pair, char answer) {
    received release = next_release(pair);
    reply_to(pair, &release, answer);
}

/* Cancels an acquire after it was sent. Returns the acquire. */
static received cancelled(pair *pair, const ticketing_acquire_options *options, call *call) {
    ticketing_operation *operation = NULL;
    start_acquire(pair, options, call, &operation);
    received acquire = next_request(pair);
    assert_int_equal(acquire.op, 'A');
    ticketing_operation_cancel(operation);
    ticketing_operation_free(operation);
    assert_int_equal(outcome_of(call), TICKETING_ERROR_CANCELLED);
    return acquire;
}

static void a_cancelled_acquire_is_withdrawn_once(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    received acquire = cancelled(&pair, &TIMES, &call);
    received withdrawal = next_withdrawal(&pair, &acquire);
    assert_int_equal(withdrawal.peer, acquire.peer);
    reply_to(&pair, &acquire, 'T');
    reply_to(&pair, &withdrawal, 'R');
    end(&pair);
}

static void a_grant_that_races_with_the_cancel_is_released(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    received acquire = cancelled(&pair, &TIMES, &call);
    received withdrawal = next_withdrawal(&pair, &acquire);
    reply_to(&pair, &acquire, 'A');
    reply_to(&pair, &withdrawal, 'R');
    expect_release(&pair, 'N');
    end(&pair);
    assert_null(call.ticket);
}

/* Leaves the probe and the acquire without an answer. Both connections must end, and the acquire be withdrawn. */
static void expect_end_of_silent_connection(pair *pair, const received *acquire) {
    char byte;
    for (size_t peer = 0; peer < PEER_COUNT; peer++) {
        assert_int_equal(recv(pair->peers[peer].fd, &byte, 1, 0), 0);
        lose(pair, peer);
    }
    pair->peers[0].fd = accept_peer(pair->listener, PEER_COUNT);
    received withdrawal = next_withdrawal(pair, acquire);
    reply_to(pair, &withdrawal, 'R');
}

static void a_cancelled_acquire_ends_a_silent_connection(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    received acquire = cancelled(&pair, &TIMES, &call);
    next_withdrawal(&pair, &acquire);
    next_probe(&pair, &acquire);
    expect_end_of_silent_connection(&pair, &acquire);
    end(&pair);
}

static void an_acquire_goes_on_after_silence_in_the_middle_of_an_answer(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    start_acquire(&pair, &TIMES, &call, NULL);
    received acquire = next_request(&pair);
    next_probe(&pair, &acquire);
    assert_int_equal(send(pair.peers[acquire.peer].fd, "R", 1, 0), 1);
    expect_end_of_silent_connection(&pair, &acquire);
    acquire = next_request(&pair);
    assert_int_equal(acquire.op, 'A');
    reply_to(&pair, &acquire, 'A');
    assert_int_equal(outcome_of(&call), TICKETING_OK);
    ticketing_ticket_free(call.ticket);
    expect_release(&pair, 'R');
    end(&pair);
}

/* Acquires a lock whose first request is lost, and gives this answer to its withdrawal. */
static void acquire_after_loss(pair *pair, char answer, call *call) {
    start_acquire(pair, &TIMES, call, NULL);
    received acquire = next_request(pair);
    lose(pair, acquire.peer);
    received withdrawal = next_withdrawal(pair, &acquire);
    reply_to(pair, &withdrawal, answer);
    if (answer == 'R') {
        acquire = next_request(pair);
        assert_int_equal(acquire.op, 'A');
        reply_to(pair, &acquire, 'A');
    }
}

static void a_lost_acquire_is_withdrawn_and_sent_again(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    acquire_after_loss(&pair, 'R', &call);
    assert_int_equal(outcome_of(&call), TICKETING_OK);
    assert_int_equal(ticketing_ticket_token(call.ticket), TOKEN);
    ticketing_ticket_free(call.ticket);
    expect_release(&pair, 'R');
    end(&pair);
}

static void a_lost_acquire_is_indeterminate_if_its_withdrawal_is_refused(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    acquire_after_loss(&pair, 'N', &call);
    assert_int_equal(outcome_of(&call), TICKETING_ERROR_INDETERMINATE);
    end(&pair);
}

/* Starts a plain or a long wait, and answers its first probe. Returns the acquire. */
static received waiting(pair *pair, int is_long_wait, call *call) {
    if (is_long_wait) {
        start_long_wait(pair, TIMES.wait_ms / 1000, call, NULL);
    } else {
        start_acquire(pair, &TIMES, call, NULL);
    }
    received acquire = next_request(pair);

    skip_time(pair, PROBE_INTERVAL);
    received probe = next_probe(pair, &acquire);
    reply_to(pair, &probe, 'R');
    return acquire;
}

static void *close_broker(void *broker) {
    ticketing_broker_close(broker);
    return NULL;
}

/* Closes a broker that has lost both connections. It must reconnect and withdraw the acquire first. */
static void expect_withdrawal_during_close(pair *pair, const received *acquire) {
    pthread_t closer;
    assert_int_equal(pthread_create(&closer, NULL, close_broker, pair->broker), 0);

    struct pollfd listener = {pair->listener, POLLIN, 0};
    assert_int_equal(poll(&listener, 1, RECONNECT_TIME_MS), 1);
    pair->peers[0].fd = accept_peer(pair->listener, PEER_COUNT);
    received withdrawal = next_withdrawal(pair, acquire);
    reply_to(pair, &withdrawal, 'R');

    pthread_join(closer, NULL);
    end(pair);
}

static void lose_during_pause(int is_long_wait) {
    pair pair = connect_pair();
    call call;
    received acquire = waiting(&pair, is_long_wait, &call);

    pthread_mutex_lock(&pair.broker->lock);
    lose(&pair, 0);
    lose(&pair, 1);
    skip_time_locked(&pair, LONG_PAUSE);
    pthread_mutex_unlock(&pair.broker->lock);

    assert_int_equal(outcome_of(&call), TICKETING_ERROR_INDETERMINATE);
    expect_withdrawal_during_close(&pair, &acquire);
}

static void close_waits_for_the_withdrawal_of_a_paused_wait(void **state) {
    (void)state;
    lose_during_pause(0);
}

static void close_waits_for_the_withdrawal_of_a_paused_long_wait(void **state) {
    (void)state;
    lose_during_pause(1);
}

static void close_waits_for_the_withdrawal_if_the_loss_shows_only_after_the_error(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    received acquire = waiting(&pair, 0, &call);

    skip_time(&pair, LONG_PAUSE);
    assert_int_equal(outcome_of(&call), TICKETING_ERROR_INDETERMINATE);

    lose(&pair, 0);
    lose(&pair, 1);
    expect_withdrawal_during_close(&pair, &acquire);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cancelled_acquire_is_withdrawn_once),
        cmocka_unit_test(a_grant_that_races_with_the_cancel_is_released),
        cmocka_unit_test(a_cancelled_acquire_ends_a_silent_connection),
        cmocka_unit_test(an_acquire_goes_on_after_silence_in_the_middle_of_an_answer),
        cmocka_unit_test(a_lost_acquire_is_withdrawn_and_sent_again),
        cmocka_unit_test(a_lost_acquire_is_indeterminate_if_its_withdrawal_is_refused),
        cmocka_unit_test_teardown(close_waits_for_the_withdrawal_of_a_paused_wait, reset_clocks),
        cmocka_unit_test_teardown(close_waits_for_the_withdrawal_of_a_paused_long_wait, reset_clocks),
        cmocka_unit_test_teardown(close_waits_for_the_withdrawal_if_the_loss_shows_only_after_the_error, reset_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
