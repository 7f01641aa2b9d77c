/* Tests of withdrawals. Each test plays the server and answers every request itself. */
#include "broker.h"
#include "clocks.h"

/* A pause that outlasts the wait of TIMES and its answer grace. */
#define LONG_PAUSE MS(60000)
#define RECONNECT_TIME_MS 10000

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

/* The listener runs after the grant has arrived, but before the acquire's callback. */
static void cancel_at_grant(void *operation, const ticketing_event *event) {
    if (event->kind == TICKETING_EVENT_ACQUIRED) {
        ticketing_operation_cancel(*(ticketing_operation **)operation);
    }
}

/* The conformance scenarios withdraw/granted-* cancel just before the grant arrives. */
static void a_cancel_just_after_the_grant_leaves_the_ticket_to_the_callback(void **state) {
    (void)state;
    ticketing_operation *operation = NULL;
    pair pair = connect_pair_with(cancel_at_grant, &operation);
    call call;
    start_acquire(&pair, &TIMES, &call, &operation);
    received acquire = next_request(&pair);
    reply_to(&pair, &acquire, 'A');

    assert_int_equal(outcome_of(&call), TICKETING_OK);
    assert_int_equal(ticketing_ticket_token(call.ticket), TOKEN);

    ticketing_operation_free(operation);
    ticketing_ticket_free(call.ticket);
    received release = next_release(&pair);
    reply_to(&pair, &release, 'R');
    end(&pair);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cancel_just_after_the_grant_leaves_the_ticket_to_the_callback),
        cmocka_unit_test_teardown(close_waits_for_the_withdrawal_of_a_paused_wait, reset_clocks),
        cmocka_unit_test_teardown(close_waits_for_the_withdrawal_of_a_paused_long_wait, reset_clocks),
        cmocka_unit_test_teardown(close_waits_for_the_withdrawal_if_the_loss_shows_only_after_the_error, reset_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
