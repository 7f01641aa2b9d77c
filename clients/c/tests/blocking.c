/* Tests of who sends the request of a blocking call, of when the loop is woken, and of callers that are held up. */
#include <errno.h>
#include <openssl/err.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "clocks.h"
#include "loop.h"
#include "ticketing/testing.h"

/* A timer may wake the loop just before a call, which then leaves its request to the loop. */
#define TRY_COUNT_MAX 20
#define LOOK_COUNT_MAX 20000
#define BOUND_SECONDS 3600

/* A blocking call on a thread of its own: the release of its ticket, or an acquire if it has none. */
typedef struct caller {
    pthread_t thread;
    ticketing_broker *broker;
    ticketing_ticket *ticket;
    ticketing_status status;
    /* The error of this thread's first send, or 0. */
    int error;
    int send_count;
    int wake_count;
} caller;

static thread_local caller *this_caller;

/* What happens to a caller on the way back from a system call, or NULL. */
static void (*interruption)(void);

static ssize_t returning(ssize_t result) {
    if (this_caller != NULL && interruption != NULL) {
        interruption();
    }
    return result;
}

// NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names.
ssize_t __real_send(int fd, const void *bytes, size_t size, int flags);
ssize_t __wrap_send(int fd, const void *bytes, size_t size, int flags);
ssize_t __wrap_send(int fd, const void *bytes, size_t size, int flags) {
    if (this_caller != NULL && this_caller->send_count++ == 0 && this_caller->error != 0) {
        errno = this_caller->error;
        return -1;
    }
    return returning(__real_send(fd, bytes, size, flags));
}

ssize_t __real_write(int fd, const void *bytes, size_t size);
ssize_t __wrap_write(int fd, const void *bytes, size_t size);
ssize_t __wrap_write(int fd, const void *bytes, size_t size) {
    if (this_caller != NULL) {
        this_caller->wake_count++;
    }
    return returning(__real_write(fd, bytes, size));
}
// NOLINTEND(bugprone-reserved-identifier)

static void *run(void *context) {
    caller *caller = this_caller = context;
    caller->status = caller->ticket == NULL ? ticketing_acquire(caller->broker, "k", &TIMES, &caller->ticket)
                                            : ticketing_release(caller->ticket);
    this_caller = NULL;
    return NULL;
}

/* With both connections usable. */
static void wait_until_the_loop_sleeps(ticketing_broker *broker) {
    for (int look = 0; look < LOOK_COUNT_MAX; look++) {
        struct pollfd wake = {broker->wake_read, POLLIN, 0};
        pthread_mutex_lock(&broker->lock);
        int sleeps = broker->is_waiting && poll(&wake, 1, 0) == 0 && connection_is_usable(&broker->connections[0]) &&
                     connection_is_usable(&broker->connections[1]);
        pthread_mutex_unlock(&broker->lock);
        if (sleeps) {
            return;
        }
        poll(NULL, 0, 1);
    }
    fail_msg("the loop does not sleep");
}

/* Returns the request of the call. */
static received begin(pair *pair, caller *caller, ticketing_ticket *ticket, int error) {
    *caller = (struct caller){.broker = pair->broker, .ticket = ticket, .error = error};
    wait_until_the_loop_sleeps(pair->broker);
    assert_int_equal(pthread_create(&caller->thread, NULL, run, caller), 0);
    received request = next_request(pair);
    /* On a busy machine, an earlier call may have waited long enough for a probe. */
    while (request.key[0] == 0) {
        reply_to(pair, &request, 'R');
        request = next_request(pair);
    }
    return request;
}

static void answer(pair *pair, caller *caller, const received *request, char op, ticketing_status status) {
    reply_to(pair, request, op);
    pthread_join(caller->thread, NULL);
    assert_int_equal(caller->status, status);
}

static void a_lone_caller_sends_its_requests_and_lets_the_loop_sleep(void **state) {
    (void)state;
    pair pair = connect_pair();
    int is_direct = 0;
    for (int tries = 0; tries < TRY_COUNT_MAX && !is_direct; tries++) {
        caller acquirer;
        caller releaser;
        received request = begin(&pair, &acquirer, NULL, 0);
        answer(&pair, &acquirer, &request, 'A', TICKETING_OK);
        request = begin(&pair, &releaser, acquirer.ticket, 0);
        answer(&pair, &releaser, &request, 'R', TICKETING_OK);
        ticketing_ticket_free(acquirer.ticket);
        is_direct =
            acquirer.send_count == 1 && releaser.send_count == 1 && acquirer.wake_count + releaser.wake_count == 0;
    }
    assert_true(is_direct);
    end(&pair);
}

static void the_loop_learns_of_the_timers_of_a_lone_caller(void **state) {
    (void)state;
    pair pair = connect_pair();
    caller caller;
    received acquire = begin(&pair, &caller, NULL, 0);
    received probe = next_probe(&pair, &acquire);
    reply_to(&pair, &probe, 'R');
    answer(&pair, &caller, &acquire, 'T', TICKETING_ERROR_TIMEOUT);
    end(&pair);
}

static void several_calls_leave_the_sending_to_the_loop(void **state) {
    (void)state;
    pair pair = connect_pair();
    caller callers[2];
    received first = begin(&pair, &callers[0], NULL, 0);
    received second = begin(&pair, &callers[1], NULL, 0);
    answer(&pair, &callers[0], &first, 'T', TICKETING_ERROR_TIMEOUT);
    answer(&pair, &callers[1], &second, 'T', TICKETING_ERROR_TIMEOUT);
    assert_int_equal(callers[1].send_count, 0);
    end(&pair);
}

static void the_loop_sends_what_a_full_socket_has_left(void **state) {
    (void)state;
    pair pair = connect_pair();
    caller caller;
    /* After this call, the loop has a timer that is due before those of the next. */
    received request = begin(&pair, &caller, NULL, 0);
    answer(&pair, &caller, &request, 'T', TICKETING_ERROR_TIMEOUT);
    caller.send_count = 0;
    for (int tries = 0; tries < TRY_COUNT_MAX && caller.send_count == 0; tries++) {
        request = begin(&pair, &caller, NULL, EAGAIN);
        answer(&pair, &caller, &request, 'T', TICKETING_ERROR_TIMEOUT);
    }
    assert_int_equal(caller.send_count, 1);
    assert_int_equal(caller.wake_count, 1);
    end(&pair);
}

/* Returns the peer whose connection the broker has ended without sending anything. */
static size_t wait_for_an_end(pair *pair) {
    for (int look = 0; look < LOOK_COUNT_MAX; look++) {
        for (size_t peer = 0; peer < PEER_COUNT; peer++) {
            char byte;
            if (recv(pair->peers[peer].fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0) {
                return peer;
            }
        }
        poll(NULL, 0, 1);
    }
    fail_msg("no connection has ended");
    return 0;
}

static void an_acquire_is_withdrawn_if_its_caller_fails_to_send_it(void **state) {
    (void)state;
    pair pair = connect_pair();
    caller caller = {.broker = pair.broker, .error = EPIPE};
    wait_until_the_loop_sleeps(pair.broker);
    assert_int_equal(pthread_create(&caller.thread, NULL, run, &caller), 0);
    received lost = {.id = 1, .peer = wait_for_an_end(&pair)};
    lose(&pair, lost.peer);
    received request = next_withdrawal(&pair, &lost);
    reply_to(&pair, &request, 'R');
    request = next_request(&pair);
    assert_int_equal(request.op, 'A');
    answer(&pair, &caller, &request, 'T', TICKETING_ERROR_TIMEOUT);
    end(&pair);
}

/* A call can wake the loop before its thread has begun. The first round then ends without having read the pipe. */
static void the_loop_sleeps_after_a_wake_up_that_it_has_missed(void **state) {
    (void)state;
    pair pair = connect_pair();
    wait_until_the_loop_sleeps(pair.broker);
    pthread_mutex_lock(&pair.broker->lock);
    loop_wake(pair.broker);
    pair.broker->is_waiting = 1;
    pthread_mutex_unlock(&pair.broker->lock);
    wait_until_the_loop_sleeps(pair.broker);
    end(&pair);
}

static int reset_interruption(void **state) {
    interruption = NULL;
    return reset_clocks(state);
}

static enum { HANDLER_IDLE, HANDLER_STOPPED, HANDLER_ENDED } handler_state;

/* Stays until the test lets it go, or gives up. */
static void stop_in_handler(int number) {
    (void)number;
    __atomic_store_n(&handler_state, HANDLER_STOPPED, __ATOMIC_SEQ_CST);
    for (int look = 0; look < LOOK_COUNT_MAX && __atomic_load_n(&handler_state, __ATOMIC_SEQ_CST) == HANDLER_STOPPED;
         look++) {
        poll(NULL, 0, 1);
    }
    __atomic_store_n(&handler_state, HANDLER_ENDED, __ATOMIC_SEQ_CST);
}

static void raise_signal(void) { pthread_kill(pthread_self(), SIGUSR1); }

static void *run_hold(void *context) {
    caller *caller = context;
    caller->status = ticketing_hold(caller->broker, "k", &TIMES, BOUND_SECONDS, &caller->ticket);
    return NULL;
}

/* Answers the next request of this kind with a reply of the same kind, and probes before it. */
static void confirm(pair *pair, char op) {
    received request;
    do {
        request = next_request(pair);
        reply_to(pair, &request, request.op);
    } while (request.key[0] == 0);
    assert_int_equal(request.op, op);
}

/* The caller releases this ticket, or acquires if there is none. Returns the ticket. */
static ticketing_ticket *stop_caller_until_renewal(pair *pair, ticketing_ticket *ticket) {
    caller caller;
    handler_state = HANDLER_IDLE;
    received request = begin(pair, &caller, ticket, 0);
    for (int look = 0; look < LOOK_COUNT_MAX && __atomic_load_n(&handler_state, __ATOMIC_SEQ_CST) == HANDLER_IDLE;
         look++) {
        poll(NULL, 0, 1);
    }
    reply_to(pair, &request, request.op);
    skip_time(pair, MS(1000) * TIMES.lease_seconds / 3);
    confirm(pair, 'G');
    assert_int_equal(__atomic_exchange_n(&handler_state, HANDLER_ENDED, __ATOMIC_SEQ_CST), HANDLER_STOPPED);
    pthread_join(caller.thread, NULL);
    assert_int_equal(caller.status, TICKETING_OK);
    return caller.ticket;
}

static void a_caller_in_a_signal_handler_holds_up_no_renewal(void **state) {
    (void)state;
    pair pair = connect_pair();
    caller holder = {.broker = pair.broker};
    assert_int_equal(pthread_create(&holder.thread, NULL, run_hold, &holder), 0);
    confirm(&pair, 'A');
    confirm(&pair, 'G');
    pthread_join(holder.thread, NULL);
    assert_int_equal(holder.status, TICKETING_OK);

    const struct sigaction action = {.sa_handler = stop_in_handler};
    assert_int_equal(sigaction(SIGUSR1, &action, NULL), 0);
    interruption = raise_signal;
    ticketing_ticket *ticket = stop_caller_until_renewal(&pair, NULL);
    ticketing_ticket_free(stop_caller_until_renewal(&pair, ticket));

    assert_int_equal(ticketing_ticket_check_lease(holder.ticket), TICKETING_OK);
    ticketing_ticket_free(holder.ticket);
    confirm(&pair, 'R');
    end(&pair);
}

/* Long enough for a second attempt of a release, and for its connection to count as silent. */
static void deschedule_sender(void) {
    if (this_caller->send_count > 0) {
        poll(NULL, 0, (int)((SILENCE_MAX + 2 * SUSPICION_TIME) / MS(1)));
    }
}

static void a_caller_that_is_descheduled_as_it_sends_gets_its_answer(void **state) {
    (void)state;
    pair pair = connect_pair();
    caller caller = {0};
    interruption = deschedule_sender;
    for (int tries = 0; tries < TRY_COUNT_MAX && caller.send_count == 0; tries++) {
        received request = begin(&pair, &caller, granted(&pair), 0);
        answer(&pair, &caller, &request, 'R', TICKETING_OK);
        ticketing_ticket_free(caller.ticket);
    }
    assert_int_equal(caller.send_count, 1);
    for (size_t peer = 0; peer < PEER_COUNT; peer++) {
        assert_int_equal(poll(&pair.peers[peer], 1, 0), 0);
    }
    end(&pair);
}

/* Takes and releases a lock on this thread. Returns whether it has sent a request itself. */
static int sends_itself(ticketing_broker *broker) {
    caller caller = {.broker = broker};
    for (int step = 0; step < 2; step++) {
        wait_until_the_loop_sleeps(broker);
        run(&caller);
        assert_int_equal(caller.status, TICKETING_OK);
    }
    ticketing_ticket_free(caller.ticket);
    return caller.send_count > 0;
}

static void a_lone_caller_sends_over_tls_unless_its_thread_has_errors_of_openssl(void **state) {
    (void)state;
    ticketing_test_server *server = ticketing_test_server_start(NULL, 1, TICKETING_TEST_TLS, NULL, 0);
    assert_non_null(server);
    ticketing_broker *broker = ticketing_test_server_broker(server);
    int is_direct = 0;
    for (int tries = 0; tries < TRY_COUNT_MAX && !is_direct; tries++) {
        is_direct = sends_itself(broker);
    }
    assert_true(is_direct);
    assert_int_equal(ERR_peek_error(), 0);

    assert_null(BIO_new_file("", "r"));
    unsigned long error = ERR_peek_error();
    assert_false(sends_itself(broker));
    assert_int_equal(ERR_peek_error(), error);
    ERR_clear_error();
    ticketing_test_server_stop(server);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lone_caller_sends_its_requests_and_lets_the_loop_sleep),
        cmocka_unit_test(the_loop_learns_of_the_timers_of_a_lone_caller),
        cmocka_unit_test(several_calls_leave_the_sending_to_the_loop),
        cmocka_unit_test(the_loop_sends_what_a_full_socket_has_left),
        cmocka_unit_test(an_acquire_is_withdrawn_if_its_caller_fails_to_send_it),
        cmocka_unit_test(the_loop_sleeps_after_a_wake_up_that_it_has_missed),
        cmocka_unit_test_teardown(a_caller_in_a_signal_handler_holds_up_no_renewal, reset_interruption),
        cmocka_unit_test_teardown(a_caller_that_is_descheduled_as_it_sends_gets_its_answer, reset_interruption),
        cmocka_unit_test(a_lone_caller_sends_over_tls_unless_its_thread_has_errors_of_openssl),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
