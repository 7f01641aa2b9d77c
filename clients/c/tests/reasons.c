/* Tests what the library says about failures. ticketing-server is on the PATH. */
#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "options.h"
#include "peers.h"
#include "ticketing/testing.h"

#define DEFAULT_PORT 5225
#define PATIENCE_MS 20000
#define STEP_MS 10
#define LATE_CLOSE_MS 1500
#define TEXT_SIZE_BYTES 2048
#define NO_HELLO_TEXT                                                                                                  \
    "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, or else check "     \
    "the port, and any proxy or service mesh that waits for the client's first byte; if this address is a proxy, "     \
    "the server behind it may be down"
#define FIRST_ATTEMPT_TEXT                                                                                             \
    "; the wait ended while the connection was still being made, so wait longer if the server is far away"
#define HOLD_LEASE_SECONDS 3
#define HOLD_MAX_SECONDS 3600

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names. */
int __real_connect(int fd, const struct sockaddr *address, socklen_t size);
int __wrap_connect(int fd, const struct sockaddr *address, socklen_t size);

/* Refuses connections to the default port, where a developer's own server may be running. */
int __wrap_connect(int fd, const struct sockaddr *address, socklen_t size) {
    if (address->sa_family == AF_INET && ((const struct sockaddr_in *)address)->sin_port == htons(DEFAULT_PORT)) {
        errno = ECONNREFUSED;
        return -1;
    }
    return __real_connect(fd, address, size);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* Why a broker's first connection failed. */
typedef struct first_reason {
    char text[TEXT_SIZE_BYTES];
    sem_t is_known;
} first_reason;

static void record(void *context, const ticketing_event *event) {
    first_reason *reason = context;
    if (event->kind == TICKETING_EVENT_DISCONNECTED && reason->text[0] == 0) {
        snprintf(reason->text, sizeof reason->text, "%s", event->reason);
        sem_post(&reason->is_known);
    }
}

/* Creates a broker that records its first reason, and frees the options. */
static ticketing_broker *open_broker(ticketing_options *options, first_reason *reason) {
    reason->text[0] = 0;
    sem_init(&reason->is_known, 0, 0);
    ticketing_options_set_listener(options, record, reason);

    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_OK);
    ticketing_options_free(options);
    return broker;
}

static const char *await_reason(first_reason *reason) {
    sem_wait(&reason->is_known);
    return reason->text;
}

/* Waits until ticketing_broker_failure gives this text. */
static void await_failure(ticketing_broker *broker, ticketing_status status, const char *expected) {
    char text[TEXT_SIZE_BYTES] = "";
    for (int waited_ms = 0; waited_ms < PATIENCE_MS && strcmp(text, expected) != 0; waited_ms += STEP_MS) {
        assert_int_equal(ticketing_broker_wait_ready(broker, STEP_MS), status);
        ticketing_broker_failure(broker, text, sizeof text);
    }
    assert_string_equal(text, expected);
}

static void fixed_texts_state_the_fact_and_one_step(void **state) {
    (void)state;
    assert_string_equal(ticketing_strerror(TICKETING_ERROR_TIMEOUT),
                        "timed out waiting for the lock; ticketing-server locks shows who holds the key");
    assert_string_equal(ticketing_strerror(TICKETING_ERROR_LEASE_ENDED),
                        "the lease ended before the work did, so another client may have held the key; "
                        "if the work needs more time, ask for a longer lease or hold; if a long hold ended early, "
                        "a renewal failed or an operator freed it, so look for the key in the server's log");
    assert_string_equal(ticketing_strerror(TICKETING_ERROR_INSUFFICIENT_LEASE),
                        "too little of the lease was left by the time this process could use the lock, as after a "
                        "pause; retry, and ask for a longer lease if it happens again");
    assert_non_null(strstr(ticketing_strerror(TICKETING_ERROR_UNAUTHORIZED), "refused the token, or none was given; "));
}

static void a_missing_hello_may_be_slow_only_during_the_first_attempt(void **state) {
    (void)state;
    ticketing_options *options;
    first_reason reason;
    char expected[TEXT_SIZE_BYTES];
    int listener = listen_on_loopback("127.0.0.1", &options);
    snprintf(expected, sizeof expected, "%s: " NO_HELLO_TEXT FIRST_ATTEMPT_TEXT, options->endpoints[0].address);
    ticketing_broker *broker = open_broker(options, &reason);

    await_failure(broker, TICKETING_ERROR_NOT_CONNECTED, expected);
    assert_int_equal(ticketing_broker_wait_ready(broker, LATE_CLOSE_MS), TICKETING_ERROR_NOT_CONNECTED);
    close(accept(listener, NULL, NULL));
    assert_string_equal(await_reason(&reason), NO_HELLO_TEXT);

    ticketing_broker_free(broker);
    close(listener);
}

static void assert_refusal_of_environment(const char *expected) {
    first_reason reason;
    ticketing_options *options = ticketing_options_new();
    assert_int_equal(ticketing_options_read_env(options), TICKETING_OK);
    ticketing_broker *broker = open_broker(options, &reason);
    assert_string_equal(await_reason(&reason), expected);
    ticketing_broker_free(broker);
}

static void only_the_default_address_blames_the_missing_url(void **state) {
    (void)state;
    unsetenv("TICKETING_URL");
    unsetenv("TICKETING_ADDRESSES");
    assert_refusal_of_environment("nothing is listening on this address, which is the default because no URL was "
                                  "given; set TICKETING_URL to your server's URL");

    setenv("TICKETING_URL", "ticketing://127.0.0.1", 1);
    assert_refusal_of_environment("connection refused; check that the server is running");
    unsetenv("TICKETING_URL");

    setenv("TICKETING_ADDRESSES", "127.0.0.1", 1);
    assert_refusal_of_environment("connection refused; check that the server is running");
    unsetenv("TICKETING_ADDRESSES");
}

/* Takes a long hold on the key "k". `lease_end` gets the status with which the hold ends. */
static ticketing_ticket *watched_hold(ticketing_broker *broker, call *lease_end) {
    const ticketing_acquire_options times = {.wait_ms = PATIENCE_MS, .lease_seconds = HOLD_LEASE_SECONDS};
    ticketing_ticket *ticket = NULL;
    assert_int_equal(ticketing_hold(broker, "k", &times, HOLD_MAX_SECONDS, &ticket), TICKETING_OK);

    sem_init(&lease_end->ended, 0, 0);
    assert_int_equal(ticketing_ticket_on_lease_end(ticket, release_ended, lease_end), TICKETING_OK);
    return ticket;
}

static void a_hold_that_an_operator_freed_names_that_cause(void **state) {
    (void)state;
    ticketing_test_server *server =
        ticketing_test_server_start(NULL, 1, TICKETING_TEST_TLS | TICKETING_TEST_LONG_HOLDS, NULL, 0);
    assert_non_null(server);
    call lease_end;
    ticketing_ticket *ticket = watched_hold(ticketing_test_server_broker(server), &lease_end);

    /* A test server keeps its admin socket beside its CA file, whose path ends the URL. */
    const char *ca_file = strrchr(ticketing_test_server_url(server), '=') + 1;
    char command[TEXT_SIZE_BYTES];
    snprintf(command, sizeof command, "ticketing-server release k --token %" PRIu64 " --admin-socket '%.*s/admin-0'",
             ticketing_ticket_token(ticket), (int)(strrchr(ca_file, '/') - ca_file), ca_file);
    assert_int_equal(system(command), 0);

    assert_non_null(strstr(ticketing_strerror(outcome_of(&lease_end)), "an operator freed it"));

    ticketing_ticket_free(ticket);
    ticketing_test_server_stop(server);
}

static void a_hold_whose_renewals_failed_names_that_cause(void **state) {
    (void)state;
    ticketing_test_server *server = ticketing_test_server_start(NULL, 1, TICKETING_TEST_LONG_HOLDS, NULL, 0);
    assert_non_null(server);
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_from_url(ticketing_test_server_url(server), &broker, NULL, 0), TICKETING_OK);
    call lease_end;
    ticketing_ticket *ticket = watched_hold(broker, &lease_end);

    ticketing_test_server_stop(server);
    assert_non_null(strstr(ticketing_strerror(outcome_of(&lease_end)), "a renewal failed"));

    /* Closing first saves the wait for a release that no server would answer. */
    ticketing_broker_close(broker);
    ticketing_ticket_free(ticket);
    ticketing_broker_free(broker);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fixed_texts_state_the_fact_and_one_step),
        cmocka_unit_test(a_missing_hello_may_be_slow_only_during_the_first_attempt),
        cmocka_unit_test(only_the_default_address_blames_the_missing_url),
        cmocka_unit_test(a_hold_that_an_operator_freed_names_that_cause),
        cmocka_unit_test(a_hold_whose_renewals_failed_names_that_cause),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
