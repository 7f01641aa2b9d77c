/* Tests of what takes time: releases that go on, suspensions, calls that wait, and the limits of blocking calls. */
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "broker.h"
#include "clocks.h"

static void confirm_release(pair *pair) {
    received release = next_release(pair);
    reply_to(pair, &release, 'R');
}

static void an_unconfirmed_release_goes_on(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    ticketing_ticket *ticket = granted(&pair);
    start_release(ticket, &call);
    next_release(&pair);
    skip_time(&pair, MS(590000));
    assert_int_equal(outcome_of(&call), TICKETING_ERROR_RELEASE_UNCONFIRMED);
    lose(&pair, 0);
    lose(&pair, 1);
    pair.peers[0].fd = accept_peer(pair.listener, 0);
    received release = next_release(&pair);
    refuse(&pair, &release, CODE_NOT_ACTIVE);
    /* Closing does not wait for it: the connection ends before the next attempt. */
    end(&pair);
    ticketing_ticket_free(ticket);
}

static void a_suspension_shortens_the_lease_for_good(void **state) {
    (void)state;
    pair pair = connect_pair();
    call ended;
    ticketing_ticket *ticket = granted(&pair);
    sem_init(&ended.ended, 0, 0);
    assert_int_equal(ticketing_ticket_on_lease_end(ticket, release_ended, &ended), TICKETING_OK);
    suspend(MS(7000));
    assert_in_range(ticketing_ticket_remaining_ms(ticket), 13000, 23000);
    suspend(0);
    assert_in_range(ticketing_ticket_remaining_ms(ticket), 13000, 23000);

    /* The broker must keep comparing the clocks. Once it has handled another grant, its first comparison is over. */
    skip_time(&pair, SUSPENSION_INTERVAL);
    ticketing_ticket_free(granted(&pair));
    confirm_release(&pair);
    suspend(MS(30000));
    assert_int_equal(outcome_of(&ended), TICKETING_ERROR_LEASE_ENDED);
    assert_int_equal(ticketing_ticket_check_lease(ticket), TICKETING_ERROR_LEASE_ENDED);
    ticketing_ticket_free(ticket);
    confirm_release(&pair);

    start_acquire(&pair, &TIMES, &ended, NULL);
    received acquire = next_request(&pair);
    suspend(MS(60000));
    reply_to(&pair, &acquire, 'A');
    assert_int_equal(outcome_of(&ended), TICKETING_ERROR_INSUFFICIENT_LEASE);
    confirm_release(&pair);
    end(&pair);
}

typedef struct hold {
    sem_t begun;
    sem_t ended;
} hold;

static void hold_up_the_thread(void *context, ticketing_status status, ticketing_ticket *ticket) {
    hold *hold = context;
    (void)status;
    (void)ticket;
    sem_post(&hold->begun);
    sem_wait(&hold->ended);
}

static void blocking_calls_end_while_a_callback_holds_up_the_thread(void **state) {
    (void)state;
    const ticketing_acquire_options times = {1000, 30, 0};
    pair pair = connect_pair();
    hold hold;
    ticketing_ticket *other = NULL;
    ticketing_ticket *ticket = granted(&pair);
    sem_init(&hold.begun, 0, 0);
    sem_init(&hold.ended, 0, 0);
    assert_int_equal(ticketing_acquire_start(pair.broker, &KEY, 1, &TIMES, hold_up_the_thread, &hold, NULL),
                     TICKETING_OK);
    received acquire = next_request(&pair);
    reply_to(&pair, &acquire, 'T');
    sem_wait(&hold.begun);
    /* The system's clock is then ahead of the library's, so its waits are that much shorter. */
    skip_time(&pair, -MS(7000));
    assert_int_equal(ticketing_acquire(pair.broker, "k", &times, &other), TICKETING_ERROR_NOT_CONNECTED);
    assert_int_equal(ticketing_release(ticket), TICKETING_ERROR_RELEASE_UNCONFIRMED);
    ticketing_broker_close(pair.broker);
    sem_post(&hold.ended);
    end(&pair);
    ticketing_ticket_free(ticket);
}

/* Three acquires, each with a key of its own. */
typedef struct queue {
    ticketing_broker *broker;
    call calls[3];
} queue;

static const char QUEUE_KEYS[] = "abc";

static void queue_call_ended(void *context, ticketing_status status, ticketing_ticket *ticket) {
    (void)ticket;
    release_ended(context, status);
}

static void join_queue(queue *queue, size_t index) {
    const ticketing_key key = {&QUEUE_KEYS[index], 1};
    call *call = &queue->calls[index];
    sem_init(&call->ended, 0, 0);
    assert_int_equal(ticketing_acquire_start(queue->broker, &key, 1, &TIMES, queue_call_ended, call, NULL),
                     TICKETING_OK);
}

/* The listener is the first code of the program to run once the connection is usable. */
static void join_queue_when_connected(void *context, const ticketing_event *event) {
    if (event->kind == TICKETING_EVENT_CONNECTED) {
        join_queue(context, 2);
    }
}

static void a_new_call_stays_behind_calls_that_waited_for_a_connection(void **state) {
    (void)state;
    queue queue;
    ticketing_options *options;
    int listener = listen_on_loopback("127.0.0.1", &options);
    ticketing_options_set_listener(options, join_queue_when_connected, &queue);
    assert_int_equal(ticketing_broker_new(options, &queue.broker), TICKETING_OK);
    ticketing_options_free(options);

    join_queue(&queue, 0);
    join_queue(&queue, 1);
    pair pair = {queue.broker, listener, {{.fd = accept_peer(listener, 0), .events = POLLIN}, {.fd = -1}}};

    for (size_t index = 0; QUEUE_KEYS[index] != 0; index++) {
        received acquire = next_request(&pair);
        assert_int_equal(acquire.key[0], QUEUE_KEYS[index]);
        reply_to(&pair, &acquire, 'B');
        assert_int_equal(outcome_of(&queue.calls[index]), TICKETING_ERROR_BUSY);
    }
    end(&pair);
}

#ifdef __linux__
static void a_fork_without_handlers_is_recognised(void **state) {
    (void)state;
    pair pair = connect_pair();
    ticketing_ticket *ticket = granted(&pair);
    int status = -1;
    pid_t child = (pid_t)syscall(SYS_clone, SIGCHLD, 0, 0, 0, 0);
    if (child == 0) {
        alarm(10);
        syscall(SYS_exit_group, ticketing_release(ticket) != TICKETING_ERROR_CLOSED);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    ticketing_ticket_free(ticket);
    confirm_release(&pair);
    end(&pair);
}
#endif

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_unconfirmed_release_goes_on, reset_clocks),
        cmocka_unit_test_teardown(a_suspension_shortens_the_lease_for_good, reset_clocks),
        cmocka_unit_test_teardown(blocking_calls_end_while_a_callback_holds_up_the_thread, reset_clocks),
        cmocka_unit_test(a_new_call_stays_behind_calls_that_waited_for_a_connection),
#ifdef __linux__
        cmocka_unit_test(a_fork_without_handlers_is_recognised),
#endif
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
