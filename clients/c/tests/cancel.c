/*
 * Tests pthread_cancel. Most threads cancel themselves before a call, so they end at its first cancellation point
 * whatever the timing. ticketing-server is on the PATH. An argument selects tests by name.
 */
#include <pthread.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "broker.h"
#include "peers.h"
#include "ticketing/testing.h"

#define PATIENCE_SECONDS 30
#define POLL_INTERVAL_MS 2
#define CHILD_EXIT_CODE 42

/* A thread to cancel, with the arguments and results of its calls. */
typedef struct worker {
    pthread_t thread;
    void (*work)(struct worker *worker);
    int has_finished;
    ticketing_options *options;
    ticketing_test_server *server;
    ticketing_broker *broker;
    ticketing_operation *operation;
    ticketing_ticket *ticket;
    ticketing_status status;
    call call;
    pid_t child;
} worker;

static void *run(void *context) {
    worker *worker = context;
    worker->work(worker);
    worker->has_finished = 1;

    pthread_testcancel();
    return NULL;
}

static void *cancel_and_run(void *context) {
    pthread_cancel(pthread_self());
    return run(context);
}

static void start(worker *worker, void *(*body)(void *context), void (*work)(struct worker *worker)) {
    worker->work = work;
    worker->has_finished = 0;
    assert_int_equal(pthread_create(&worker->thread, NULL, body, worker), 0);
}

/* The thread must end as cancelled. Returns whether it finished its work first. */
static int join(worker *worker) {
    const struct timespec until = {time(NULL) + PATIENCE_SECONDS, 0};
    void *result = NULL;

    assert_int_equal(pthread_timedjoin_np(worker->thread, &result, &until), 0);
    assert_non_null(result);
    return worker->has_finished;
}

static int finishes_when_cancelled(worker *worker, void (*work)(struct worker *worker)) {
    start(worker, cancel_and_run, work);
    return join(worker);
}

/* Fails if the mutex stays locked. A call only makes a system call if it finds the event loop idle. */
static void wait_until_idle(ticketing_broker *broker) {
    const struct timespec until = {time(NULL) + PATIENCE_SECONDS, 0};

    for (int is_idle = 0; !is_idle; poll(NULL, 0, POLL_INTERVAL_MS)) {
        assert_true(time(NULL) < until.tv_sec);
        assert_int_equal(pthread_mutex_timedlock(&broker->lock, &until), 0);
        is_idle = broker->is_waiting;
        pthread_mutex_unlock(&broker->lock);
    }
}

static void confirm_release(pair *pair) {
    received release = next_release(pair);
    reply_to(pair, &release, 'R');
}

/* Checks that the broker still works, and that it has sent nothing unexpected. */
static void use_and_end(pair *pair) {
    wait_until_idle(pair->broker);
    ticketing_ticket_free(granted(pair));
    confirm_release(pair);
    end(pair);
}

/* Gives the worker a broker whose server never answers. Returns the server's socket. */
static int connect_to_silence(worker *worker, ticketing_status (*create)(ticketing_options *, ticketing_broker **)) {
    ticketing_options *options = NULL;
    int listener = listen_on_loopback("127.0.0.1", &options);

    assert_int_equal(create(options, &worker->broker), TICKETING_OK);
    ticketing_options_free(options);
    return listener;
}

/* ---- What the cancelled threads do ------------------------------------------------------------------------------ */

static void store_status(void *call, ticketing_status status, ticketing_ticket *ticket) {
    ticketing_ticket_free(ticket);
    release_ended(call, status);
}

static void acquire(worker *worker) {
    worker->status = ticketing_acquire(worker->broker, "k", &TIMES, &worker->ticket);
}

static void acquire_with_callback(worker *worker) {
    sem_init(&worker->call.ended, 0, 0);
    worker->status =
        ticketing_acquire_start(worker->broker, &KEY, 1, &TIMES, store_status, &worker->call, &worker->operation);
}

static void cancel_operation(worker *worker) {
    ticketing_operation_cancel(worker->operation);
    ticketing_operation_free(worker->operation);
}

static void watch_lease(worker *worker) {
    sem_init(&worker->call.ended, 0, 0);
    worker->status = ticketing_ticket_on_lease_end(worker->ticket, release_ended, &worker->call);
}

static void release(worker *worker) { worker->status = ticketing_release(worker->ticket); }

static void free_ticket(worker *worker) { ticketing_ticket_free(worker->ticket); }

static void create_broker(worker *worker) { worker->status = ticketing_broker_new(worker->options, &worker->broker); }

static void wait_ready(worker *worker) { worker->status = ticketing_broker_wait_ready(worker->broker, UINT32_MAX); }

static void process(worker *worker) { ticketing_broker_process(worker->broker); }

static void close_broker(worker *worker) { ticketing_broker_close(worker->broker); }

static void free_broker(worker *worker) { ticketing_broker_free(worker->broker); }

static void start_server(worker *worker) { worker->server = ticketing_test_server_start(NULL, 1, 0, NULL, 0); }

static void stop_server(worker *worker) { ticketing_test_server_stop(worker->server); }

/* ---- A broker with a thread ------------------------------------------------------------------------------------- */

static void an_acquire_is_cancelled_before_it_sends_anything(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.broker = pair.broker};
    wait_until_idle(pair.broker);

    assert_false(finishes_when_cancelled(&worker, acquire));
    use_and_end(&pair);
}

static void a_waiting_acquire_returns_its_ticket(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.broker = pair.broker};
    start(&worker, run, acquire);
    received request = next_request(&pair);

    pthread_cancel(worker.thread);
    reply_to(&pair, &request, 'A');
    assert_true(join(&worker));
    assert_int_equal(worker.status, TICKETING_OK);

    free_ticket(&worker);
    confirm_release(&pair);
    use_and_end(&pair);
}

static void a_release_finishes(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.ticket = granted(&pair)};
    wait_until_idle(pair.broker);

    start(&worker, cancel_and_run, release);
    confirm_release(&pair);
    assert_true(join(&worker));
    assert_int_equal(worker.status, TICKETING_OK);

    free_ticket(&worker);
    use_and_end(&pair);
}

static void work_with_cancellation_disabled(worker *worker) {
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
    wait_ready(worker);
    acquire(worker);
    release(worker);
    free_ticket(worker);
    pthread_testcancel();
    pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, NULL);
}

static void cancellation_stays_disabled_if_the_program_disabled_it(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.broker = pair.broker};

    start(&worker, cancel_and_run, work_with_cancellation_disabled);
    received request = next_request(&pair);
    reply_to(&pair, &request, 'A');
    confirm_release(&pair);

    assert_true(join(&worker));
    end(&pair);
}

static void the_end_of_a_lease_is_still_reported(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.ticket = granted_for(&pair, 3)};
    wait_until_idle(pair.broker);

    assert_true(finishes_when_cancelled(&worker, watch_lease));
    assert_int_equal(outcome_of(&worker.call), TICKETING_ERROR_LEASE_ENDED);

    assert_true(finishes_when_cancelled(&worker, free_ticket));
    confirm_release(&pair);
    end(&pair);
}

static void the_wait_for_a_connection_is_interrupted(void **state) {
    (void)state;
    worker worker = {0};
    int listener = connect_to_silence(&worker, ticketing_broker_new);

    assert_false(finishes_when_cancelled(&worker, wait_ready));
    wait_until_idle(worker.broker);

    free_broker(&worker);
    close(listener);
}

static void creating_a_broker_finishes(void **state) {
    (void)state;
    worker worker = {0};
    int listener = listen_on_loopback("127.0.0.1", &worker.options);
    ticketing_options_set_tls_ca_file(worker.options, "/dev/null");

    assert_true(finishes_when_cancelled(&worker, create_broker));
    assert_int_equal(worker.status, TICKETING_ERROR_INVALID_INPUT);

    ticketing_options_free(worker.options);
    close(listener);
}

static void closing_finishes(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.broker = pair.broker};

    assert_true(finishes_when_cancelled(&worker, close_broker));
    end(&pair);
}

static void a_ticket_that_outlives_its_broker_is_freed(void **state) {
    (void)state;
    pair pair = connect_pair();
    worker worker = {.ticket = granted(&pair)};
    end(&pair);

    assert_true(finishes_when_cancelled(&worker, free_ticket));
}

static void cancel_in_listener(void *context, const ticketing_event *event) {
    (void)context;
    if (event->kind == TICKETING_EVENT_ACQUIRE_FAILED) {
        pthread_cancel(pthread_self());
        pthread_testcancel();
    }
}

static void a_listener_on_the_calling_thread_finishes(void **state) {
    (void)state;
    pair pair = connect_pair_with(cancel_in_listener, NULL);
    worker worker = {.broker = pair.broker};
    close_broker(&worker);

    assert_true(finishes_when_cancelled(&worker, acquire_with_callback));
    assert_int_equal(worker.status, TICKETING_ERROR_CLOSED);
    end(&pair);
}

static void the_brokers_own_thread_is_never_cancelled(void **state) {
    (void)state;
    pair pair = connect_pair_with(cancel_in_listener, NULL);
    call call;

    start_acquire(&pair, &TIMES, &call, NULL);
    received request = next_request(&pair);
    reply_to(&pair, &request, 'T');

    assert_int_equal(outcome_of(&call), TICKETING_ERROR_TIMEOUT);
    use_and_end(&pair);
}

/* ---- A polled broker -------------------------------------------------------------------------------------------- */

static void calls_on_a_polled_broker_finish(void **state) {
    (void)state;
    worker worker = {0};
    int listener = connect_to_silence(&worker, ticketing_broker_new_polled);

    assert_true(finishes_when_cancelled(&worker, acquire_with_callback));
    process(&worker);
    assert_true(finishes_when_cancelled(&worker, cancel_operation));
    assert_true(finishes_when_cancelled(&worker, free_broker));

    assert_int_equal(outcome_of(&worker.call), TICKETING_ERROR_CANCELLED);
    close(listener);
}

static void processing_is_cancelled_at_its_start(void **state) {
    (void)state;
    worker worker = {0};
    int listener = connect_to_silence(&worker, ticketing_broker_new_polled);

    assert_false(finishes_when_cancelled(&worker, process));
    assert_int_equal(worker.broker->references, 1);

    free_broker(&worker);
    close(listener);
}

static void close_and_request_cancel(void *worker, ticketing_status status, ticketing_ticket *ticket) {
    (void)status;
    (void)ticket;
    close_broker(worker);
    pthread_cancel(pthread_self());
}

static void processing_finishes_once_it_has_begun(void **state) {
    (void)state;
    worker worker = {0};
    int listener = connect_to_silence(&worker, ticketing_broker_new_polled);
    ticketing_acquire_start(worker.broker, &KEY, 1, &TIMES, close_and_request_cancel, &worker, &worker.operation);
    cancel_operation(&worker);

    /* After the callback, the same round closes the sockets. */
    start(&worker, run, process);
    assert_true(join(&worker));

    free_broker(&worker);
    close(listener);
}

static void cancel_in_callback(void *context, ticketing_status status, ticketing_ticket *ticket) {
    (void)context;
    (void)status;
    (void)ticket;
    pthread_cancel(pthread_self());
    pthread_testcancel();
}

static void another_thread_takes_over_after_a_cancelled_callback(void **state) {
    (void)state;
    /* An operation whose callback never returns is never freed. Keep it reachable for the leak checker. */
    static ticketing_operation *interrupted;
    worker worker = {0};
    int listener = connect_to_silence(&worker, ticketing_broker_new_polled);
    ticketing_acquire_start(worker.broker, &KEY, 1, &TIMES, cancel_in_callback, NULL, &interrupted);
    ticketing_operation_cancel(interrupted);
    acquire_with_callback(&worker);
    cancel_operation(&worker);

    start(&worker, run, process);
    assert_false(join(&worker));

    assert_int_equal(ticketing_broker_timeout_ms(worker.broker), 0);
    process(&worker);
    assert_int_equal(outcome_of(&worker.call), TICKETING_ERROR_CANCELLED);

    free_broker(&worker);
    close(listener);
}

/* ---- The test server and forks ---------------------------------------------------------------------------------- */

static void a_test_server_starts_and_stops(void **state) {
    (void)state;
    worker worker = {0};

    assert_true(finishes_when_cancelled(&worker, start_server));
    assert_non_null(worker.server);

    assert_true(finishes_when_cancelled(&worker, stop_server));
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}

static void fork_child(worker *worker) {
    worker->child = fork();
    if (worker->child == 0) {
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
        _exit(CHILD_EXIT_CODE);
    }
}

static void fork_returns_in_the_child(void **state) {
    (void)state;
    worker worker = {0};
    int status = 0;
    start_server(&worker);
    assert_non_null(worker.server);
    int listener = connect_to_silence(&worker, ticketing_broker_new_polled);

    assert_true(finishes_when_cancelled(&worker, fork_child));
    assert_int_equal(waitpid(worker.child, &status, 0), worker.child);
    assert_int_equal(WEXITSTATUS(status), CHILD_EXIT_CODE);

    free_broker(&worker);
    close(listener);
    stop_server(&worker);
}

int main(int count, char **arguments) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_acquire_is_cancelled_before_it_sends_anything),
        cmocka_unit_test(a_waiting_acquire_returns_its_ticket),
        cmocka_unit_test(a_release_finishes),
        cmocka_unit_test(cancellation_stays_disabled_if_the_program_disabled_it),
        cmocka_unit_test(the_end_of_a_lease_is_still_reported),
        cmocka_unit_test(the_wait_for_a_connection_is_interrupted),
        cmocka_unit_test(creating_a_broker_finishes),
        cmocka_unit_test(closing_finishes),
        cmocka_unit_test(a_ticket_that_outlives_its_broker_is_freed),
        cmocka_unit_test(a_listener_on_the_calling_thread_finishes),
        cmocka_unit_test(the_brokers_own_thread_is_never_cancelled),
        cmocka_unit_test(calls_on_a_polled_broker_finish),
        cmocka_unit_test(processing_is_cancelled_at_its_start),
        cmocka_unit_test(processing_finishes_once_it_has_begun),
        cmocka_unit_test(another_thread_takes_over_after_a_cancelled_callback),
        cmocka_unit_test(a_test_server_starts_and_stops),
        cmocka_unit_test(fork_returns_in_the_child),
    };

    if (count > 1) {
        cmocka_set_test_filter(arguments[1]);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
