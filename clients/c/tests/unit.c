/* Unit tests of the library's parts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "buffer.h"
#include "ca_file.h"
#include "file.h"
#include "options.h"
#include "protocol.h"
#include "timer.h"

#define SECRET "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void ignore(void *owner) { (void)owner; }

static void timers_are_due_in_order(void **state) {
    (void)state;
    enum { COUNT = 500 };
    timers timers = {0};
    timer list[COUNT];
    uint32_t random = 1;
    for (size_t index = 0; index < COUNT; index++) {
        timer_init(&list[index], ignore, NULL);
        random = random * 1664525 + 1013904223;
        timer_arm(&timers, &list[index], random % 1000);
    }
    for (size_t index = 0; index < COUNT; index += 3) {
        timer_disarm(&timers, &list[index]);
        timer_disarm(&timers, &list[index]);
    }
    for (size_t index = 1; index < COUNT; index += 3) {
        random = random * 1664525 + 1013904223;
        timer_arm(&timers, &list[index], random % 1000);
    }
    int64_t last = -1;
    size_t count = 0;
    assert_null(timers_pop(&timers, -1));
    for (timer *due = timers_pop(&timers, 1000); due != NULL; due = timers_pop(&timers, 1000)) {
        assert_true(due->at >= last);
        last = due->at;
        count++;
    }
    assert_int_equal(count, COUNT - (COUNT + 2) / 3);
    assert_int_equal(timers_next(&timers), INT64_MAX);
}

static void buffers_keep_the_order_and_reuse_memory(void **state) {
    (void)state;
    buffer buffer = {0};
    uint8_t next_in = 0;
    uint8_t next_out = 0;
    for (int round = 0; round < 1000; round++) {
        for (int index = 0; index < 100; index++) {
            assert_true(buffer_append(&buffer, &next_in, 1));
            next_in++;
        }
        while (buffer_size(&buffer) > 50) {
            assert_int_equal(buffer_bytes(&buffer)[0], next_out);
            buffer_taken(&buffer, 1);
            next_out++;
        }
    }
    assert_true(buffer.capacity <= 1024);
    buffer_free(&buffer);
}

static void options_are_checked(void **state) {
    (void)state;
    static const char *const BAD[] = {"127.0.0.1:", "::1",  "127.0.0.1:0", ":1",    "a b:1",
                                      "a:65536",    "a:-1", "[::1:1",      "::1:1", "[x]:1"};
    ticketing_options *options = ticketing_options_new();
    for (size_t index = 0; index < sizeof BAD / sizeof *BAD; index++) {
        assert_int_equal(ticketing_options_add_address(options, BAD[index]), TICKETING_ERROR_INVALID_INPUT);
        assert_non_null(strstr(ticketing_options_error(options), BAD[index]));
    }
    assert_int_equal(ticketing_options_set_token(options, "short", 5), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_options_set_fingerprint(options, "00"), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_options_set_pending_max(options, 0), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_options_set_pending_max(options, 16385), TICKETING_ERROR_INVALID_INPUT);
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_options_add_address(options, "[2001:db8::1]:5225"), TICKETING_OK);
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_non_null(strstr(ticketing_options_error(options), "2001:db8::1"));
    assert_int_equal(ticketing_options_set_token(options, "0123456789abcdef", 16), TICKETING_OK);
    assert_int_equal(ticketing_options_set_tls_ca_file(options, "no/such/file.pem"), TICKETING_OK);
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_non_null(strstr(ticketing_options_error(options), "no/such/file.pem"));
    ticketing_options_free(options);
}

static void a_server_name_needs_tls(void **state) {
    (void)state;
    ticketing_options *options = ticketing_options_new();
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_options_add_address(options, "127.0.0.1:1"), TICKETING_OK);
    assert_int_equal(ticketing_options_set_server_name(options, "locks.example"), TICKETING_OK);
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_int_equal(ticketing_broker_new_polled(options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_null(broker);
    assert_non_null(strstr(ticketing_options_error(options), "server name \"locks.example\" is set without TLS"));
    /* The order of the settings does not matter. */
    assert_int_equal(ticketing_options_set_tls_insecure(options), TICKETING_OK);
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_OK);
    ticketing_broker_free(broker);
    ticketing_options_free(options);
}

/* Checks that the options are refused without showing SECRET, and frees them. */
static void assert_secret_is_hidden(ticketing_options *options, const char *says) {
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_new(options, &broker), TICKETING_ERROR_INVALID_INPUT);
    assert_null(strstr(ticketing_options_error(options), SECRET));
    assert_non_null(strstr(ticketing_options_error(options), says));
    ticketing_options_free(options);
}

static void a_token_given_as_a_path_is_hidden(void **state) {
    (void)state;
    ticketing_options *options = ticketing_options_new();
    assert_int_equal(ticketing_options_set_url(options, "ticketing://127.0.0.1?token_file=" SECRET), TICKETING_OK);
    assert_secret_is_hidden(options, "TICKETING_TOKEN_FILE");
}

static void a_key_given_as_a_path_is_hidden(void **state) {
    (void)state;
    const char *key = "-----BEGIN PRIVATE KEY-----\nMIGH" SECRET "\n-----END PRIVATE KEY-----\n";
    ticketing_options *options = ticketing_options_new();
    assert_int_equal(ticketing_options_add_address(options, "127.0.0.1"), TICKETING_OK);
    assert_int_equal(ticketing_options_set_tls_ca_file(options, key), TICKETING_OK);
    assert_secret_is_hidden(options, "(hidden: looks like PEM text");
}

/* Appends a certificate file, with `ending` in place of its final line feed. */
static void append_certificate(int fd, const char *path, const char *ending) {
    buffer pem = {0};
    assert_null(file_read(path, 0, CA_FILE_SIZE_BYTES_MAX, &pem));
    dprintf(fd, "%.*s%s", (int)buffer_size(&pem) - 1, (const char *)buffer_bytes(&pem), ending);
    buffer_free(&pem);
}

/* Returns how many of two certificates are trusted if only `separator` is between them. */
static int count_trusted(const char *separator) {
    char path[] = "ca-XXXXXX";
    int fd = mkstemp(path);
    append_certificate(fd, CERTIFICATES "/rsa-root.pem", separator);
    append_certificate(fd, CERTIFICATES "/other-root.pem", "\n");
    close(fd);

    X509_STORE *store = X509_STORE_new();
    const char *problem = ca_file_load(store, path);
#if OPENSSL_VERSION_NUMBER >= 0x40000000L
    STACK_OF(X509_OBJECT) *objects = X509_STORE_get1_objects(store);
    int count = sk_X509_OBJECT_num(objects);
    sk_X509_OBJECT_pop_free(objects, X509_OBJECT_free);
#else
    int count = sk_X509_OBJECT_num(X509_STORE_get0_objects(store));
#endif
    X509_STORE_free(store);
    unlink(path);

    assert_null(problem);
    return count;
}

static void a_comment_on_an_end_line_hides_the_next_certificate(void **state) {
    (void)state;
    assert_int_equal(count_trusted(" "), 2);
    assert_int_equal(count_trusted("; The new CA\n"), 2);
    assert_int_equal(count_trusted("# "), 1);
    assert_int_equal(count_trusted("; "), 1);
}

static void statuses_have_names(void **state) {
    (void)state;
    ticketing_status rejected = (ticketing_status)(TICKETING_ERROR_REJECTED + 256 * 6);
    assert_int_equal(ticketing_kind(rejected), TICKETING_ERROR_REJECTED);
    assert_int_equal(ticketing_rejection_code(rejected), 6);
    assert_string_equal(ticketing_status_name(rejected), "Rejected");
    assert_string_equal(ticketing_status_name(TICKETING_ERROR_INDETERMINATE), "Indeterminate");
    assert_int_equal(ticketing_rejection_code(TICKETING_ERROR_TIMEOUT), 0);
    assert_string_equal(ticketing_status_name((ticketing_status)200), "Unknown");
}

/* The scenarios replace the vectors' ids with the client's own, which are small. */
static void a_request_id_has_64_bits(void **state) {
    (void)state;
    const uint64_t id = 0xf1f2f3f4f5f6f7f8;
    const uint8_t timeout[] = {'T', 0, 8, 0xf1, 0xf2, 0xf3, 0xf4, 0xf5, 0xf6, 0xf7, 0xf8};
    uint8_t frame[REQUEST_SIZE_MAX];
    keys *keys = nullptr;
    assert_int_equal(keys_new(&(ticketing_key){"k", 1}, 1, &keys), TICKETING_OK);
    protocol_acquire(frame, id, 1, 30, keys);
    assert_memory_equal(frame + 3, timeout + 3, sizeof id);
    protocol_release(frame, id, 1, keys);
    assert_memory_equal(frame + 3, timeout + 3, sizeof id);
    keys_release(keys);

    reply reply;
    assert_int_equal(protocol_decode(timeout, sizeof timeout, 0, &reply), sizeof timeout);
    assert_true(reply.request_id == id);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(timers_are_due_in_order),
        cmocka_unit_test(buffers_keep_the_order_and_reuse_memory),
        cmocka_unit_test(options_are_checked),
        cmocka_unit_test(a_server_name_needs_tls),
        cmocka_unit_test(a_token_given_as_a_path_is_hidden),
        cmocka_unit_test(a_key_given_as_a_path_is_hidden),
        cmocka_unit_test(a_comment_on_an_end_line_hides_the_next_certificate),
        cmocka_unit_test(statuses_have_names),
        cmocka_unit_test(a_request_id_has_64_bits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
