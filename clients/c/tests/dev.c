/* Tests the helper for users' tests, and the constructors for a URL and the environment. ticketing-server is on the
 * PATH. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#include <ticketing/testing.h>

#define TOKEN "s3cr3t-0123456789"
#define PATIENCE_MS 30000
#define SLOW_DISK_MS 300

static const ticketing_acquire_options TIMES = {.wait_ms = 5000, .lease_seconds = 30};

static void assert_no_child_is_left(void) {
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
    assert_int_equal(errno, ECHILD);
}

static void a_held_order_is_not_granted_again(void **state) {
    (void)state;
    char error[1024];
    ticketing_test_server *server = ticketing_test_server_start(NULL, 1, 0, error, sizeof error);
    if (server == NULL) {
        fail_msg("%s", error);
    }
    ticketing_broker *broker = ticketing_test_server_broker(server);
    const ticketing_acquire_options once = {.lease_seconds = 30};
    ticketing_ticket *first = NULL, *second = NULL;
    assert_int_equal(ticketing_acquire(broker, "order-1234", &once, &first), TICKETING_OK);
    assert_int_equal(ticketing_acquire(broker, "order-1234", &once, &second), TICKETING_ERROR_TIMEOUT);
    ticketing_ticket_free(first);
    ticketing_test_server_stop(server);
    assert_no_child_is_left();
}

static void three_lines(void) {
    ticketing_broker *broker = NULL;
    ticketing_ticket *ticket = NULL;
    assert_int_equal(ticketing_broker_from_env(&broker, NULL, 0), TICKETING_OK);
    assert_int_equal(ticketing_acquire(broker, "order-1234", &TIMES, &ticket), TICKETING_OK);
    assert_true(ticketing_ticket_token(ticket) > 0);
    ticketing_ticket_free(ticket);
    ticketing_broker_free(broker);
}

static void the_same_program_works_with_one_server_and_with_a_tls_cluster(void **state) {
    (void)state;
    for (unsigned count = 1; count <= 3; count += 2) {
        unsigned flags = TICKETING_TEST_LONG_HOLDS | (count == 3 ? TICKETING_TEST_TLS : 0);
        ticketing_test_server *server = ticketing_test_server_start(NULL, count, flags, NULL, 0);
        assert_non_null(server);
        const char *url = ticketing_test_server_url(server);
        assert_int_equal(strstr(url, "ticketings://") == url && strchr(url, ',') != NULL, count == 3);
        setenv("TICKETING_URL", url, 1);
        three_lines();
        ticketing_ticket *held = NULL;
        assert_int_equal(ticketing_hold(ticketing_test_server_broker(server), "a", &TIMES, 60, &held), TICKETING_OK);
        ticketing_ticket_free(held);
        ticketing_test_server_stop(server);
        assert_no_child_is_left();
    }
    unsetenv("TICKETING_URL");
}

/* A server with TLS, and options that take its token from a file with a relative path. */
typedef struct token_file {
    ticketing_test_server *server;
    ticketing_options *options;
    char path[16];
    /* The server's token. The file starts with a different one. */
    char token[256];
} token_file;

static void write_token(const token_file *file, const char *token) {
    int fd = open(file->path, O_WRONLY | O_TRUNC);
    assert_true(dprintf(fd, "# for the shop\r\n%s\r\n", token) > 0);
    close(fd);
}

static token_file begin_with_token_file(void) {
    token_file file = {.server = ticketing_test_server_start(NULL, 1, TICKETING_TEST_TLS, NULL, 0),
                       .options = ticketing_options_new(),
                       .path = "token-XXXXXX"};
    assert_non_null(file.server);
    close(mkstemp(file.path));
    write_token(&file, TOKEN);

    const char *token = ticketing_test_server_url(file.server) + strlen("ticketings://");
    const char *token_end = strchr(token, '@');
    snprintf(file.token, sizeof file.token, "%.*s", (int)(token_end - token), token);
    char url[1024];
    snprintf(url, sizeof url, "ticketings://%s&token_file=%s", token_end + 1, file.path);
    assert_int_equal(ticketing_options_set_url(file.options, url), TICKETING_OK);
    return file;
}

static void end_with_token_file(const token_file *file) {
    unlink(file->path);
    ticketing_options_free(file->options);
    ticketing_test_server_stop(file->server);
}

static void a_token_file_of_a_url_is_read_for_each_broker(void **state) {
    (void)state;
    token_file file = begin_with_token_file();
    write_token(&file, file.token);
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new(file.options, &broker), TICKETING_OK);
    unlink(file.path);
    assert_int_equal(ticketing_broker_wait_ready(broker, PATIENCE_MS), TICKETING_OK);
    ticketing_broker_free(broker);
    assert_int_equal(ticketing_broker_new_polled(file.options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_non_null(strstr(ticketing_options_error(file.options), "token_file (TICKETING_TOKEN_FILE)"));
    end_with_token_file(&file);
}

static void a_polled_broker_rereads_a_relative_token_file_after_chdir(void **state) {
    (void)state;
    token_file file = begin_with_token_file();
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new_polled(file.options, &broker), TICKETING_OK);

    write_token(&file, file.token);
    char *directory = getcwd(NULL, 0);
    assert_int_equal(chdir("/"), 0);
    ticketing_status status = TICKETING_ERROR_NOT_CONNECTED;
    for (int waited_ms = 0; waited_ms < PATIENCE_MS && status == TICKETING_ERROR_NOT_CONNECTED; waited_ms++) {
        poll(NULL, 0, 1);
        ticketing_broker_process(broker);
        status = ticketing_broker_wait_ready(broker, 0);
    }

    assert_int_equal(chdir(directory), 0);
    free(directory);
    ticketing_broker_free(broker);
    end_with_token_file(&file);
    assert_int_equal(status, TICKETING_OK);
}

static _Atomic enum { DISK_FAST, DISK_SLOW, DISK_BUSY } disk;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names. */
int __real_stat(const char *path, struct stat *status);
int __wrap_stat(const char *path, struct stat *status);

/* A slow disk holds up the next look at a file. */
int __wrap_stat(const char *path, struct stat *status) {
    if (disk == DISK_SLOW) {
        disk = DISK_BUSY;
        poll(NULL, 0, SLOW_DISK_MS);
        disk = DISK_FAST;
    }
    return __real_stat(path, status);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* The program may unload the library next, which would crash that thread. */
static void freeing_a_broker_waits_for_the_thread_that_rereads_the_token_file(void **state) {
    (void)state;
    token_file file = begin_with_token_file();
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new_polled(file.options, &broker), TICKETING_OK);

    disk = DISK_SLOW;
    for (int waited_ms = 0; waited_ms < PATIENCE_MS && disk == DISK_SLOW; waited_ms++) {
        ticketing_broker_process(broker);
        poll(NULL, 0, 1);
    }
    ticketing_broker_free(broker);

    assert_int_equal(disk, DISK_FAST);
    end_with_token_file(&file);
}

static void a_missing_or_failing_program_is_explained(void **state) {
    (void)state;
    char error[1024];
    assert_null(ticketing_test_server_start("/no/such/server", 1, 0, error, sizeof error));
    assert_true(strstr(error, "/no/such/server") != NULL && strstr(error, "install") != NULL);
    assert_null(ticketing_test_server_start(NULL, 2, 0, error, sizeof error));
    assert_true(strstr(error, "ended before it was ready") != NULL && strstr(error, "--nodes") != NULL);
    assert_no_child_is_left();
}

static void a_fork_that_stops_its_copy_leaves_the_server_running(void **state) {
    (void)state;
    ticketing_test_server *server = ticketing_test_server_start(NULL, 1, 0, NULL, 0);
    assert_non_null(server);
    pid_t child = fork();
    if (child == 0) {
        ticketing_test_server_stop(server);
        _exit(0);
    }
    int status = -1;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(ticketing_broker_wait_ready(ticketing_test_server_broker(server), PATIENCE_MS), TICKETING_OK);
    ticketing_test_server_stop(server);
    assert_no_child_is_left();
}

static void the_input_ends_with_a_killed_process_while_its_fork_lives(void **state) {
    (void)state;
    /* A stand-in for the server writes to this line at the end of its input. The fork lives as long as the line. */
    int line[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, line), 0);
    char program[] = "./server-XXXXXX";
    int fd = mkstemp(program);
    dprintf(fd, "#!/bin/sh\necho TICKETING_URL=ticketing://127.0.0.1:1; read _; echo >&9\n");
    assert_int_equal(fchmod(fd, S_IRWXU), 0);
    close(fd);
    pid_t owner = fork();
    if (owner == 0) {
        char byte = 0;
        close(line[0]);
        if (dup2(line[1], 9) == 9 && ticketing_test_server_start(program, 1, 0, NULL, 0) != NULL && fork() == 0) {
            _exit(read(line[1], &byte, 1) != 0);
        }
        raise(SIGKILL);
    }
    struct pollfd news = {.fd = line[0], .events = POLLIN};
    int count = poll(&news, 1, PATIENCE_MS);
    close(line[0]);
    close(line[1]);
    unlink(program);
    assert_int_equal(waitpid(owner, NULL, 0), owner);
    assert_int_equal(count, 1);
}

static void assert_refused(ticketing_options *options, ticketing_status status, const char *text) {
    assert_int_equal(status, TICKETING_ERROR_INVALID_INPUT);
    assert_non_null(strstr(ticketing_options_error(options), text));
    assert_null(strstr(ticketing_options_error(options), TOKEN));
}

static void a_url_in_the_wrong_place_and_a_setting_against_it_are_refused(void **state) {
    (void)state;
    const char *url = "ticketing://" TOKEN "@127.0.0.1:1";
    ticketing_options *options = ticketing_options_new();
    ticketing_broker *broker = NULL;
    assert_refused(options, ticketing_options_add_address(options, url), "ticketing_options_set_url");
    assert_refused(options, ticketing_options_set_fingerprint(options, url), "64 hexadecimal digits");
    assert_refused(options, ticketing_options_set_url(options, NULL), "NULL");
    assert_int_equal(ticketing_options_set_url(options, url), TICKETING_OK);
    assert_int_equal(ticketing_options_set_tls_insecure(options), TICKETING_OK);
    assert_refused(options, ticketing_broker_new(options, &broker), "the URL and the TLS mode contradict");
    ticketing_options_free(options);
    char error[1024];
    assert_int_equal(
        ticketing_broker_from_url("ticketings://localhost:1?ca=/no/such/file", &broker, error, sizeof error),
        TICKETING_ERROR_INVALID_INPUT);
    assert_non_null(strstr(error, "/no/such/file"));
}

static void a_refused_certificate_has_a_remedy(void **state) {
    (void)state;
    char url[4096];
    char failure[1024] = "";
    ticketing_broker *broker = NULL;
    ticketing_test_server *server = ticketing_test_server_start(NULL, 1, TICKETING_TEST_TLS, NULL, 0);
    assert_non_null(server);
    snprintf(url, sizeof url, "%s&server_name=other.example", ticketing_test_server_url(server));
    assert_int_equal(ticketing_broker_from_url(url, &broker, NULL, 0), TICKETING_OK);
    for (int waited_ms = 0; waited_ms < PATIENCE_MS && strstr(failure, "mismatch") == NULL; waited_ms += 10) {
        assert_int_equal(ticketing_broker_wait_ready(broker, 10), TICKETING_ERROR_NOT_CONNECTED);
        ticketing_broker_failure(broker, failure, sizeof failure);
    }
    ticketing_broker_free(broker);
    ticketing_test_server_stop(server);
    assert_non_null(strstr(failure, "certificate was refused: connect to a host that the certificate names"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_held_order_is_not_granted_again),
        cmocka_unit_test(the_same_program_works_with_one_server_and_with_a_tls_cluster),
        cmocka_unit_test(a_token_file_of_a_url_is_read_for_each_broker),
        cmocka_unit_test(a_polled_broker_rereads_a_relative_token_file_after_chdir),
        cmocka_unit_test(freeing_a_broker_waits_for_the_thread_that_rereads_the_token_file),
        cmocka_unit_test(a_missing_or_failing_program_is_explained),
        cmocka_unit_test(a_fork_that_stops_its_copy_leaves_the_server_running),
        cmocka_unit_test(the_input_ends_with_a_killed_process_while_its_fork_lives),
        cmocka_unit_test(a_url_in_the_wrong_place_and_a_setting_against_it_are_refused),
        cmocka_unit_test(a_refused_certificate_has_a_remedy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
