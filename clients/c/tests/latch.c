/* Tests of the latch. They are built once with the system's own, and once with the portable one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "bounds.h"
#include "clock.h"
#include "latch.h"

#define ROUND_COUNT 200

typedef struct message {
    latch sent;
    int value;
} message;

static void a_wait_ends_at_its_time_and_can_be_repeated(void **state) {
    (void)state;
    latch latch;
    latch_init(&latch);
    int64_t deadline = clock_now() + MS(20);
    assert_false(latch_wait_until(&latch, deadline));
    assert_true(clock_now() >= deadline);
    assert_false(latch_is_open(&latch));
    latch_open(&latch);
    assert_true(latch_wait_until(&latch, deadline));
    latch_destroy(&latch);
}

static void *send_message(void *context) {
    message *message = context;
    message->value = 1;
    latch_open(&message->sent);
    return NULL;
}

static void the_waiter_is_woken_and_may_free_the_latch_at_once(void **state) {
    (void)state;
    for (int round = 0; round < ROUND_COUNT; round++) {
        pthread_t thread;
        message *message = calloc(1, sizeof *message);
        int64_t deadline = clock_now() + MS(30000);
        latch_init(&message->sent);
        assert_int_equal(pthread_create(&thread, NULL, send_message, message), 0);
        assert_true(latch_wait_until(&message->sent, deadline));
        assert_true(clock_now() < deadline);
        assert_int_equal(message->value, 1);
        latch_destroy(&message->sent);
        free(message);
        pthread_join(thread, NULL);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wait_ends_at_its_time_and_can_be_repeated),
        cmocka_unit_test(the_waiter_is_woken_and_may_free_the_latch_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
