/* Tests of the default name, and of the frame that carries a name. urls.py tests which names are valid. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker.h"
#include "client_name.h"
#include "peers.h"
#include "silence.h"

#define VARIABLE "TICKETING_CLIENT_NAME"
#define TEXT_SIZE_BYTES 512
#define READY_TIME_MS 20000
#define TEN "0123456789"
#define SIXTY TEN TEN TEN TEN TEN TEN

/* The memory of argv[0]. */
static char *title;

static int unset_variable(void **state) {
    (void)state;
    return unsetenv(VARIABLE);
}

/* Returns options without a name for the listener that it opens. */
static ticketing_options *listen_for(pair *pair) {
    ticketing_options *options;
    *pair = (struct pair){.peers = {{.fd = -1}, {.fd = -1}}};
    pair->listener = listen_on_loopback("127.0.0.1", &options);
    options->is_client_name_given = 0;
    return options;
}

static pair start_broker(const char *name) {
    pair pair;
    ticketing_options *options = listen_for(&pair);
    if (name != NULL) {
        assert_int_equal(ticketing_options_set_client_name(options, name), TICKETING_OK);
    }
    assert_int_equal(ticketing_broker_new(options, &pair.broker), TICKETING_OK);
    ticketing_options_free(options);
    return pair;
}

/* Accepts a connection, whose first frame must have this name. */
static void accept_named(pair *pair, uint8_t peer, const char *name) {
    pair->peers[peer] = (struct pollfd){.fd = accept_peer(pair->listener, peer), .events = POLLIN};
    received frame = next_request(pair);
    assert_int_equal(frame.peer, peer);
    assert_int_equal(frame.op, 'R');
    assert_int_equal(frame.id, 1);
    assert_int_equal(frame.token, 1);
    assert_int_equal(frame.key[0], '\n');
    assert_string_equal((const char *)frame.key + 1, name);
    assert_int_equal(frame.key_size, 1 + strlen(name));
}

static void accept_default(pair *pair, pid_t process_id) {
    char host[TEXT_SIZE_BYTES];
    char name[TEXT_SIZE_BYTES];
    assert_int_equal(gethostname(host, sizeof host), 0);
    snprintf(name, sizeof name, "%.64s/%d/test-client_name", host, process_id);
    accept_named(pair, 0, name);
}

static void an_unanswered_name_starts_no_liveness_check(void **state) {
    (void)state;
    pair pair = start_broker("billing-7");
    accept_named(&pair, 0, "billing-7");
    accept_named(&pair, 1, "billing-7");
    pthread_mutex_lock(&pair.broker->lock);
    /* As when another node says that it leads. */
    silence_suspect(&pair.broker->connections[0]);
    int is_checked = pair.broker->connections[0].silence_timer.is_armed;
    pthread_mutex_unlock(&pair.broker->lock);
    assert_false(is_checked);
    end(&pair);
}

static void the_default_ignores_the_title_of_the_process(void **state) {
    (void)state;
    memset(title, 'x', strlen(title));
    pair pair = start_broker(NULL);
    accept_default(&pair, getpid());
    end(&pair);
}

static void a_child_that_reuses_the_options_has_its_own_process_id(void **state) {
    (void)state;
    pair pair;
    ticketing_broker *broker;
    ticketing_options *options = listen_for(&pair);
    /* A polled broker does not connect by itself. */
    assert_int_equal(ticketing_broker_new_polled(options, &broker), TICKETING_OK);
    ticketing_broker_free(broker);
    pid_t child = fork();
    if (child == 0) {
        _exit(ticketing_broker_new(options, &broker) != TICKETING_OK ||
              ticketing_broker_wait_ready(broker, READY_TIME_MS) != TICKETING_OK);
    }
    assert_true(child > 0);
    ticketing_options_free(options);
    accept_default(&pair, child);
    assert_int_equal(waitpid(child, NULL, 0), child);
    end(&pair);
}

static void the_default_is_always_a_valid_name(void **state) {
    (void)state;
    const struct {
        const char *host;
        const char *path;
        const char *name;
    } cases[] = {
        {"web-1", "/usr/bin/report", "web-1/42/report"},
        {NULL, NULL, "-/42/-"},
        {"", "", "-/42/-"},
        {"h\xff", "caf\xe9", "h?/42/caf?"},
        {SIXTY TEN, SIXTY, SIXTY "0123/42/" TEN TEN "01234567"},
        {SIXTY "a€b", "p", SIXTY "a€/42/p"},
        {SIXTY "ab€c", "p", SIXTY "ab/42/p"},
        {SIXTY, TEN TEN TEN "öa", SIXTY "/42/" TEN TEN TEN "ö"},
        {SIXTY, TEN TEN TEN "€a", SIXTY "/42/" TEN TEN TEN},
    };
    for (size_t index = 0; index < sizeof cases / sizeof *cases; index++) {
        char name[CLIENT_NAME_SIZE_BYTES_MAX + 1];
        client_name_default(name, cases[index].host, 42, cases[index].path);
        assert_string_equal(name, cases[index].name);
    }
}

static void null_and_invalid_utf8_are_refused(void **state) {
    (void)state;
    pair pair;
    ticketing_options *options = listen_for(&pair);
    assert_int_equal(ticketing_options_set_client_name(options, NULL), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_options_set_client_name(options, "a\xed\xa0\x80"), TICKETING_ERROR_INVALID_INPUT);
    setenv(VARIABLE, "caf\xe9", 1);
    assert_int_equal(ticketing_broker_new_polled(options, &pair.broker), TICKETING_ERROR_INVALID_INPUT);
    assert_non_null(strstr(ticketing_options_error(options), VARIABLE ": it is not valid UTF-8"));
    ticketing_options_free(options);
    end(&pair);
}

int main(int count, char **arguments) {
    (void)count;
    title = arguments[0];
    const struct CMUnitTest tests[] = {
        /* First, so that the process has no other thread when it forks. */
        cmocka_unit_test_setup(a_child_that_reuses_the_options_has_its_own_process_id, unset_variable),
        cmocka_unit_test(an_unanswered_name_starts_no_liveness_check),
        cmocka_unit_test(the_default_ignores_the_title_of_the_process),
        cmocka_unit_test(the_default_is_always_a_valid_name),
        cmocka_unit_test_teardown(null_and_invalid_utf8_are_refused, unset_variable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
