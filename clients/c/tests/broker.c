/* Tests of brokers with a minimal server: blocking calls, polled brokers, callbacks and forks. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "clock.h"
#include "protocol.h"
#include "ticketing/ticketing.h"

#define CALLER_COUNT 16
#define PAIR_COUNT 200

static const ticketing_acquire_options TIMES = {5000, 30, 0};

/* Accepts any proof, grants every acquire with the next token, and confirms every release. */
typedef struct server {
    int listener;
    uint16_t port;
    uint64_t next_token;
    int release_count;
    /* Acquires get no answer. */
    int is_silent;
} server;

typedef struct peer {
    server *server;
    int fd;
} peer;

static int read_all(int fd, uint8_t *bytes, size_t size) {
    for (size_t at = 0; at < size;) {
        ssize_t count = recv(fd, bytes + at, size - at, 0);
        if (count <= 0) {
            return 0;
        }
        at += (size_t)count;
    }
    return 1;
}

static void answer(server *server, int fd, const uint8_t *head, const uint8_t *body) {
    uint8_t reply[19] = {head[0], 0, 8};
    size_t size = 11;
    memcpy(reply + 3, body, 8);
    if (head[0] == 'A' || head[0] == 'S') {
        if (__atomic_load_n(&server->is_silent, __ATOMIC_RELAXED)) {
            return;
        }
        uint64_t token = __atomic_add_fetch(&server->next_token, 1, __ATOMIC_RELAXED);
        reply[2] = 16;
        for (int index = 0; index < 8; index++) {
            reply[11 + index] = (uint8_t)(token >> (56 - 8 * index));
        }
        size = 19;
    } else if (head[0] == 'G' || (body[16] != 0 && body[16] != '\n')) {
        /* The key of a withdrawal begins with a zero byte, and that of the client's name with a line feed. */
        __atomic_add_fetch(&server->release_count, 1, __ATOMIC_RELAXED);
    }
    send(fd, reply, size, MSG_NOSIGNAL);
}

static void *serve(void *context) {
    peer peer = *(struct peer *)context;
    uint8_t hello[28] = {'T', 'C', 'K', 'C', 'L', 'I', '3', 0, 0, 3, 0, 255};
    uint8_t proof[32];
    uint8_t head[3];
    uint8_t body[2100];
    free(context);
    send(peer.fd, hello, sizeof hello, MSG_NOSIGNAL);
    if (read_all(peer.fd, proof, sizeof proof)) {
        send(peer.fd, "\1", 1, MSG_NOSIGNAL);
        while (read_all(peer.fd, head, 3) && read_all(peer.fd, body, (size_t)(head[1] << 8 | head[2]))) {
            answer(peer.server, peer.fd, head, body);
        }
    }
    close(peer.fd);
    return NULL;
}

static void *accept_all(void *context) {
    server *server = context;
    for (;;) {
        int fd = accept(server->listener, NULL, NULL);
        if (fd < 0) {
            return NULL;
        }
        peer *peer = malloc(sizeof *peer);
        pthread_t thread;
        peer->server = server;
        peer->fd = fd;
        pthread_create(&thread, NULL, serve, peer);
        pthread_detach(thread);
    }
}

/* One server for all tests. It runs until the process ends. */
static server *test_server(void) {
    static server server;
    if (server.port == 0) {
        struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
        socklen_t size = sizeof address;
        pthread_t thread;
        server.listener = socket(AF_INET, SOCK_STREAM, 0);
        assert_int_equal(bind(server.listener, (struct sockaddr *)&address, size), 0);
        assert_int_equal(listen(server.listener, 64), 0);
        assert_int_equal(getsockname(server.listener, (struct sockaddr *)&address, &size), 0);
        server.port = ntohs(address.sin_port);
        pthread_create(&thread, NULL, accept_all, &server);
        pthread_detach(thread);
    }
    return &server;
}

static ticketing_options *options_for(const server *server) {
    char address[32];
    ticketing_options *options = ticketing_options_new();
    snprintf(address, sizeof address, "127.0.0.1:%u", server->port);
    assert_int_equal(ticketing_options_add_address(options, address), TICKETING_OK);
    return options;
}

static ticketing_broker *connect_to(const server *server) {
    ticketing_broker *broker = NULL;
    ticketing_options *options = options_for(server);
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_OK);
    ticketing_options_free(options);
    return broker;
}

static void blocking_calls_acquire_and_release(void **state) {
    (void)state;
    ticketing_broker *broker = connect_to(test_server());
    ticketing_ticket *ticket = NULL;
    assert_int_equal(ticketing_broker_wait_ready(broker, 5000), TICKETING_OK);
    assert_int_equal(ticketing_acquire(broker, "order-1", &TIMES, &ticket), TICKETING_OK);
    assert_true(ticketing_ticket_token(ticket) > 0);
    assert_string_equal(ticketing_ticket_domain(ticket), "single");
    assert_in_range(ticketing_ticket_remaining_ms(ticket), 25000, 30000);
    assert_int_equal(ticketing_ticket_key_count(ticket), 1);
    assert_string_equal(ticketing_ticket_key(ticket, 0).bytes, "order-1");
    assert_null(ticketing_ticket_key(ticket, 1).bytes);
    assert_int_equal(ticketing_release(ticket), TICKETING_OK);
    assert_int_equal(ticketing_release(ticket), TICKETING_NOT_HELD);
    ticketing_ticket_free(ticket);
    const ticketing_key set[] = {{"b", 1}, {"a", 1}};
    assert_int_equal(ticketing_acquire_set(broker, set, 2, &TIMES, &ticket), TICKETING_OK);
    assert_string_equal(ticketing_ticket_key(ticket, 0).bytes, "a");
    ticketing_ticket_free(ticket);
    ticketing_broker_free(broker);
}

static void invalid_input_is_rejected(void **state) {
    (void)state;
    ticketing_broker *broker = connect_to(test_server());
    ticketing_ticket *ticket = NULL;
    const ticketing_acquire_options bad[] = {{255001, 30, 0}, {0, 0, 0}, {0, 251, 0}, {0, 30, 30000}};
    for (size_t index = 0; index < sizeof bad / sizeof *bad; index++) {
        assert_int_equal(ticketing_acquire(broker, "k", &bad[index], &ticket), TICKETING_ERROR_INVALID_INPUT);
    }
    assert_int_equal(ticketing_acquire(broker, "a b", &TIMES, &ticket), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_acquire(broker, NULL, &TIMES, &ticket), TICKETING_ERROR_INVALID_INPUT);
    assert_null(ticket);
    const ticketing_key good[] = {{"a", 1}, {"a", 1}};
    const ticketing_key spaced = {"a b", 3};
    assert_null(ticketing_acquire_problem(good, 2, &TIMES));
    assert_string_equal(ticketing_acquire_problem(good, 1, &bad[0]),
                        "wait: it must be 0 to 255 s; to wait longer, pass wait_max_seconds to ticketing_long_wait");
    assert_string_equal(ticketing_acquire_problem(good, 1, &bad[1]), "lease: it must be 1 to 250 whole seconds");
    assert_string_equal(ticketing_acquire_problem(good, 1, &bad[3]), "work budget: it must be less than the lease");
    assert_string_equal(ticketing_acquire_problem(good, 0, &TIMES),
                        "wrong number of keys; expected 1 to 16 distinct keys");
    assert_non_null(strstr(ticketing_acquire_problem(&spaced, 1, &TIMES), "no spaces"));
    ticketing_broker_free(broker);
}

static void a_connection_failure_is_described(void **state) {
    (void)state;
    ticketing_options *options = ticketing_options_new();
    ticketing_broker *broker = NULL;
    char text[200];
    /* No server listens on port 1 of loopback. */
    assert_int_equal(ticketing_options_add_address(options, "127.0.0.1:1"), TICKETING_OK);
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_OK);
    ticketing_options_free(options);
    assert_int_equal(ticketing_broker_wait_ready(broker, 500), TICKETING_ERROR_NOT_CONNECTED);
    ticketing_broker_failure(broker, text, sizeof text);
    assert_string_equal(text, "127.0.0.1:1: connection refused; check that the server is running");
    ticketing_broker_failure(broker, text, 10);
    assert_string_equal(text, "127.0.0.1");
    ticketing_broker_free(broker);
}

static void a_freed_ticket_is_released_and_may_outlive_its_broker(void **state) {
    (void)state;
    server *server = test_server();
    ticketing_broker *broker = connect_to(server);
    ticketing_ticket *first = NULL;
    ticketing_ticket *second = NULL;
    assert_int_equal(ticketing_acquire(broker, "k", &TIMES, &first), TICKETING_OK);
    assert_int_equal(ticketing_acquire(broker, "l", &TIMES, &second), TICKETING_OK);
    int before = __atomic_load_n(&server->release_count, __ATOMIC_RELAXED);
    ticketing_ticket_free(first);
    /* Closing waits for pending releases. */
    ticketing_broker_free(broker);
    assert_int_equal(__atomic_load_n(&server->release_count, __ATOMIC_RELAXED), before + 1);
    assert_int_equal(ticketing_release(second), TICKETING_ERROR_CLOSED);
    ticketing_ticket_free(second);
}

typedef struct outcome {
    int has_ended;
    ticketing_status status;
    ticketing_ticket *ticket;
} outcome;

static void record_acquire(void *context, ticketing_status status, ticketing_ticket *ticket) {
    outcome *outcome = context;
    outcome->status = status;
    outcome->ticket = ticket;
    __atomic_store_n(&outcome->has_ended, 1, __ATOMIC_RELEASE);
}

static void record_release(void *context, ticketing_status status) { record_acquire(context, status, NULL); }

static void closing_ends_pending_acquires(void **state) {
    (void)state;
    server *server = test_server();
    ticketing_broker *broker = connect_to(server);
    const ticketing_key key = {"k", 1};
    outcome cancelled = {0};
    outcome closed = {0};
    ticketing_operation *operation = NULL;
    ticketing_ticket *ticket = NULL;
    assert_int_equal(ticketing_broker_wait_ready(broker, 5000), TICKETING_OK);
    __atomic_store_n(&server->is_silent, 1, __ATOMIC_RELAXED);
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, record_acquire, &cancelled, &operation),
                     TICKETING_OK);
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, record_acquire, &closed, NULL), TICKETING_OK);
    ticketing_operation_cancel(operation);
    ticketing_operation_cancel(operation);
    ticketing_operation_free(operation);
    ticketing_broker_close(broker);
    ticketing_broker_close(broker);
    assert_int_equal(cancelled.has_ended, 1);
    assert_int_equal(cancelled.status, TICKETING_ERROR_CANCELLED);
    assert_int_equal(closed.has_ended, 1);
    assert_true(closed.status == TICKETING_ERROR_INDETERMINATE || closed.status == TICKETING_ERROR_CLOSED);
    assert_int_equal(ticketing_acquire(broker, "k", &TIMES, &ticket), TICKETING_ERROR_CLOSED);
    __atomic_store_n(&server->is_silent, 0, __ATOMIC_RELAXED);
    ticketing_broker_free(broker);
}

/* Replaces the program, so that leak checkers ignore the memory of the parent's threads. */
static void leave_child(int is_right) {
    execlp(is_right ? "true" : "false", "child", (char *)NULL);
    _exit(1);
}

/* Calls every function with the parent's objects. Exits with 0 if each returns what it should. */
static void run_child(ticketing_broker *broker, ticketing_broker *polled, ticketing_ticket *ticket,
                      ticketing_operation *operation) {
    ticketing_poll polls[TICKETING_POLL_COUNT_MAX];
    ticketing_ticket *other = NULL;
    outcome outcome = {0};
    const ticketing_key key = {"k", 1};
    char text[100];
    /* Ends the child if a call hangs. */
    alarm(20);
    ticketing_broker_failure(broker, text, sizeof text);
    const int wrong[] = {
        ticketing_broker_wait_ready(broker, 5000) != TICKETING_ERROR_CLOSED,
        ticketing_acquire(broker, "k", &TIMES, &other) != TICKETING_ERROR_CLOSED,
        ticketing_acquire_start(broker, &key, 1, &TIMES, record_acquire, &outcome, NULL) != TICKETING_ERROR_CLOSED,
        ticketing_acquire_start(polled, &key, 1, &TIMES, record_acquire, &outcome, NULL) != TICKETING_ERROR_CLOSED,
        ticketing_release(ticket) != TICKETING_ERROR_CLOSED,
        ticketing_release_start(ticket, record_release, &outcome) != TICKETING_ERROR_CLOSED,
        ticketing_ticket_token(ticket) == 0,
        ticketing_broker_polls(polled, polls) != 0,
        ticketing_broker_timeout_ms(polled) != -1,
        ticketing_broker_process(polled) != 0,
        strstr(text, "fork") == NULL,
        outcome.has_ended,
    };
    ticketing_operation_cancel(operation);
    ticketing_operation_free(operation);
    ticketing_ticket_free(ticket);
    ticketing_broker_close(broker);
    ticketing_broker_free(broker);
    ticketing_broker_free(polled);
    int wrong_count = 0;
    for (int index = 0; index < (int)(sizeof wrong / sizeof *wrong); index++) {
        if (wrong[index]) {
            fprintf(stderr, "in the child, call %d is wrong\n", index);
            wrong_count++;
        }
    }
    leave_child(wrong_count == 0);
}

static void a_forked_child_does_not_affect_the_parents_broker(void **state) {
    (void)state;
    server *server = test_server();
    ticketing_broker *broker = connect_to(server);
    ticketing_broker *polled = NULL;
    ticketing_options *options = options_for(server);
    ticketing_ticket *ticket = NULL;
    ticketing_operation *operation = NULL;
    const ticketing_key key = {"l", 1};
    outcome pending = {0};
    int status = -1;
    assert_int_equal(ticketing_broker_new_polled(options, &polled), TICKETING_OK);
    ticketing_options_free(options);
    assert_int_equal(ticketing_acquire(broker, "k", &TIMES, &ticket), TICKETING_OK);
    __atomic_store_n(&server->is_silent, 1, __ATOMIC_RELAXED);
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, record_acquire, &pending, &operation),
                     TICKETING_OK);
    int before = __atomic_load_n(&server->release_count, __ATOMIC_RELAXED);
    pid_t child = fork();
    if (child == 0) {
        run_child(broker, polled, ticket, operation);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    /* The parent's acquire, lock and connections are unaffected. */
    assert_int_equal(__atomic_load_n(&pending.has_ended, __ATOMIC_ACQUIRE), 0);
    assert_int_equal(__atomic_load_n(&server->release_count, __ATOMIC_RELAXED), before);
    assert_int_equal(ticketing_release(ticket), TICKETING_OK);
    ticketing_ticket_free(ticket);
    ticketing_operation_cancel(operation);
    ticketing_operation_free(operation);
    ticketing_broker_free(broker);
    ticketing_broker_free(polled);
    /* Only now: the server may read the pending acquire late, and must not grant it. */
    __atomic_store_n(&server->is_silent, 0, __ATOMIC_RELAXED);
}

/* Runs one iteration of an event loop. */
static int run_event_loop_once(ticketing_broker *broker) {
    ticketing_poll wanted[TICKETING_POLL_COUNT_MAX];
    struct pollfd polls[TICKETING_POLL_COUNT_MAX];
    size_t count = ticketing_broker_polls(broker, wanted);
    for (size_t index = 0; index < count; index++) {
        polls[index].fd = wanted[index].fd;
        polls[index].events =
            (short)((wanted[index].events & 1 ? POLLIN : 0) | (wanted[index].events & 2 ? POLLOUT : 0));
    }
    poll(polls, (nfds_t)count, ticketing_broker_timeout_ms(broker));
    return ticketing_broker_process(broker);
}

static ticketing_broker *new_polled_broker(void) {
    ticketing_options *options = options_for(test_server());
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new_polled(options, &broker), TICKETING_OK);
    ticketing_options_free(options);
    return broker;
}

static void run_event_loop_until_ended(ticketing_broker *broker, const outcome *outcome) {
    int64_t deadline = clock_now() + 10000000000;
    while (!outcome->has_ended && clock_now() < deadline) {
        assert_true(run_event_loop_once(broker));
    }
    assert_int_equal(outcome->status, TICKETING_OK);
}

static void a_polled_broker_works_in_an_event_loop(void **state) {
    (void)state;
    ticketing_broker *broker = new_polled_broker();
    ticketing_ticket *ticket = NULL;
    const ticketing_key key = {"k", 1};
    outcome acquire = {0};
    outcome release = {0};
    assert_int_equal(ticketing_acquire(broker, "k", &TIMES, &ticket), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, record_acquire, &acquire, NULL), TICKETING_OK);
    run_event_loop_until_ended(broker, &acquire);
    assert_int_equal(ticketing_release_start(acquire.ticket, record_release, &release), TICKETING_OK);
    run_event_loop_until_ended(broker, &release);
    ticketing_ticket_free(acquire.ticket);
    ticketing_broker_close(broker);
    while (run_event_loop_once(broker)) {
    }
    assert_false(ticketing_broker_process(broker));
    ticketing_broker_free(broker);
}

static void a_forked_child_has_no_copies_of_the_connections(void **state) {
    (void)state;
    ticketing_broker *broker = new_polled_broker();
    ticketing_poll polls[TICKETING_POLL_COUNT_MAX];
    int status = -1;
    /* The first run connects. */
    assert_true(ticketing_broker_process(broker));
    size_t count = ticketing_broker_polls(broker, polls);
    assert_int_equal(count, 3);
    pid_t child = fork();
    if (child == 0) {
        int copy_count = 0;
        for (size_t index = 0; index < count; index++) {
            copy_count += fcntl(polls[index].fd, F_GETFD) >= 0;
        }
        leave_child(copy_count == 0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    ticketing_broker_free(broker);
}

#ifdef TCP_KEEPIDLE
static void idle_connections_are_checked(void **state) {
    (void)state;
    ticketing_broker *broker = new_polled_broker();
    ticketing_poll polls[TICKETING_POLL_COUNT_MAX];
    /* The first run connects. */
    assert_true(ticketing_broker_process(broker));
    size_t count = ticketing_broker_polls(broker, polls);
    /* The first file descriptor wakes the event loop. */
    assert_int_equal(count, 3);
    for (size_t index = 1; index < count; index++) {
        int seconds = 0;
        socklen_t size = sizeof seconds;
        assert_int_equal(getsockopt(polls[index].fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, &size), 0);
        assert_int_equal(seconds, 20);
    }
    ticketing_broker_free(broker);
}
#endif

static void freeing_a_polled_broker_carries_out_releases(void **state) {
    (void)state;
    ticketing_broker *broker = new_polled_broker();
    const ticketing_key key = {"k", 1};
    outcome acquire = {0};
    outcome release = {0};
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, record_acquire, &acquire, NULL), TICKETING_OK);
    run_event_loop_until_ended(broker, &acquire);
    int before = __atomic_load_n(&test_server()->release_count, __ATOMIC_RELAXED);
    assert_int_equal(ticketing_release_start(acquire.ticket, record_release, &release), TICKETING_OK);
    ticketing_ticket_free(acquire.ticket);
    ticketing_broker_free(broker);
    assert_int_equal(release.has_ended, 1);
    assert_int_equal(release.status, TICKETING_OK);
    assert_int_equal(__atomic_load_n(&test_server()->release_count, __ATOMIC_RELAXED), before + 1);
}

/* Frees the broker from its own callback, while the outcome of the other acquire is still to be reported. */
static void free_broker(void *context, ticketing_status status, ticketing_ticket *ticket) {
    assert_int_equal(status, TICKETING_OK);
    ticketing_ticket_free(ticket);
    ticketing_broker_free(context);
}

static void free_ticket(void *context, ticketing_status status, ticketing_ticket *ticket) {
    record_acquire(context, status, NULL);
    ticketing_ticket_free(ticket);
}

static void a_callback_can_free_its_polled_broker(void **state) {
    (void)state;
    ticketing_broker *broker = new_polled_broker();
    const ticketing_key key = {"k", 1};
    outcome other = {0};
    int release_count = __atomic_load_n(&test_server()->release_count, __ATOMIC_RELAXED);
    uint64_t token = __atomic_load_n(&test_server()->next_token, __ATOMIC_RELAXED);
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, free_broker, broker, NULL), TICKETING_OK);
    assert_int_equal(ticketing_acquire_start(broker, &key, 1, &TIMES, free_ticket, &other, NULL), TICKETING_OK);
    while (run_event_loop_once(broker)) {
    }
    assert_int_equal(other.has_ended, 1);
    /* Every grant was released. */
    assert_int_equal((uint64_t)(__atomic_load_n(&test_server()->release_count, __ATOMIC_RELAXED) - release_count),
                     __atomic_load_n(&test_server()->next_token, __ATOMIC_RELAXED) - token);
}

static void *run_pairs(void *context) {
    ticketing_broker *broker = context;
    intptr_t failed = 0;
    for (int pair = 0; pair < PAIR_COUNT; pair++) {
        ticketing_ticket *ticket = NULL;
        failed += ticketing_acquire(broker, "shared", &TIMES, &ticket) != TICKETING_OK;
        failed += ticketing_release(ticket) != TICKETING_OK;
        ticketing_ticket_free(ticket);
    }
    return (void *)failed;
}

static void many_threads_share_one_broker(void **state) {
    (void)state;
    ticketing_broker *broker = connect_to(test_server());
    pthread_t threads[CALLER_COUNT];
    for (size_t index = 0; index < CALLER_COUNT; index++) {
        assert_int_equal(pthread_create(&threads[index], NULL, run_pairs, broker), 0);
    }
    for (size_t index = 0; index < CALLER_COUNT; index++) {
        void *failed = NULL;
        pthread_join(threads[index], &failed);
        assert_null(failed);
    }
    ticketing_broker_free(broker);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocking_calls_acquire_and_release),
        cmocka_unit_test(invalid_input_is_rejected),
        cmocka_unit_test(a_connection_failure_is_described),
        cmocka_unit_test(a_freed_ticket_is_released_and_may_outlive_its_broker),
        cmocka_unit_test(closing_ends_pending_acquires),
        cmocka_unit_test(a_forked_child_does_not_affect_the_parents_broker),
        cmocka_unit_test(a_polled_broker_works_in_an_event_loop),
        cmocka_unit_test(a_forked_child_has_no_copies_of_the_connections),
#ifdef TCP_KEEPIDLE
        cmocka_unit_test(idle_connections_are_checked),
#endif
        cmocka_unit_test(freeing_a_polled_broker_carries_out_releases),
        cmocka_unit_test(a_callback_can_free_its_polled_broker),
        cmocka_unit_test(many_threads_share_one_broker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
