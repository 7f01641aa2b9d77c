/* A user's test, which fake_time.sh runs under faketime. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <ticketing/ticketing.h>

static void calls_end_and_holds_last(void **state) {
    (void)state;
    ticketing_broker *broker = NULL;
    assert_int_equal(ticketing_broker_from_env(&broker, NULL, 0), TICKETING_OK);
    assert_int_equal(ticketing_broker_wait_ready(broker, 30000), TICKETING_OK);
    const ticketing_acquire_options times = {.wait_ms = 30000, .lease_seconds = 6};
    const ticketing_acquire_options beyond_a_lease = {.wait_ms = 7000, .lease_seconds = 6};
    ticketing_ticket *held = NULL, *rival = NULL;
    assert_int_equal(ticketing_hold(broker, "job", &times, 600, &held), TICKETING_OK);
    assert_int_equal(ticketing_acquire(broker, "job", &beyond_a_lease, &rival), TICKETING_ERROR_TIMEOUT);
    assert_int_equal(ticketing_ticket_check_lease(held), TICKETING_OK);
    assert_int_equal(ticketing_release(held), TICKETING_OK);
    ticketing_ticket_free(held);
    ticketing_broker_free(broker);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(calls_end_and_holds_last)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
