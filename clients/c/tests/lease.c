/* Tests of the time for which a holder can rely on its lock. */
#include "clocks.h"

static void await_end(ticketing_ticket *ticket, call *call) {
    sem_init(&call->ended, 0, 0);
    assert_int_equal(ticketing_ticket_on_lease_end(ticket, release_ended, call), TICKETING_OK);
}

static void the_end_of_the_lease_is_reported_once(void **state) {
    (void)state;
    pair pair = connect_pair();
    call ended;
    call released;
    call closed;
    ticketing_ticket *short_one = granted_for(&pair, 1);
    ticketing_ticket *long_one = granted_for(&pair, 30);
    ticketing_ticket *last = granted_for(&pair, 30);
    await_end(short_one, &ended);
    await_end(long_one, &released);
    await_end(last, &closed);
    assert_int_equal(outcome_of(&ended), TICKETING_ERROR_LEASE_ENDED);
    assert_int_equal(ticketing_ticket_remaining_ms(short_one), 0);
    for (int index = 0; index < 2; index++) {
        ticketing_ticket_free(index == 0 ? short_one : long_one);
        received release = next_release(&pair);
        reply_to(&pair, &release, 'R');
    }
    assert_int_equal(outcome_of(&released), TICKETING_OK);
    end(&pair);
    assert_int_equal(outcome_of(&closed), TICKETING_ERROR_CLOSED);
    assert_int_equal(ticketing_ticket_on_lease_end(last, release_ended, &closed), TICKETING_ERROR_CLOSED);
    ticketing_ticket_free(last);
}

static void a_lease_is_long_enough_if_the_lock_is_released_in_time(void **state) {
    (void)state;
    pair pair = connect_pair();
    call released;
    call ended;
    ticketing_ticket *in_time = granted_for(&pair, 1);
    ticketing_ticket *late = granted_for(&pair, 1);
    start_release(in_time, &released);
    received release = next_release(&pair);
    reply_to(&pair, &release, 'R');
    assert_int_equal(outcome_of(&released), TICKETING_OK);
    assert_int_equal(ticketing_ticket_check_lease(late), TICKETING_OK);
    await_end(late, &ended);
    assert_int_equal(outcome_of(&ended), TICKETING_ERROR_LEASE_ENDED);
    assert_int_equal(ticketing_ticket_check_lease(in_time), TICKETING_OK);
    ticketing_ticket_free(in_time);
    start_release(late, &released);
    release = next_release(&pair);
    reply_to(&pair, &release, 'R');
    assert_int_equal(outcome_of(&released), TICKETING_OK);
    assert_int_equal(ticketing_ticket_check_lease(late), TICKETING_ERROR_LEASE_ENDED);
    ticketing_ticket_free(late);
    end(&pair);
}

/* Uses up a minute of each lease, as a slow listener does, or the callbacks of earlier grants. */
static void take_a_minute(void *context, const ticketing_event *event) {
    int64_t *taken = context;
    if (event->kind == TICKETING_EVENT_ACQUIRED) {
        *taken += MS(60000);
        suspend(*taken);
    }
}

static void a_callback_that_is_too_late_gets_no_ticket(void **state) {
    (void)state;
    const ticketing_acquire_options cases[] = {{20000, 30, 0}, {20000, 120, 90000}};
    int64_t taken = 0;
    pair pair = connect_pair_with(take_a_minute, &taken);
    for (size_t index = 0; index < sizeof cases / sizeof *cases; index++) {
        call call;
        start_acquire(&pair, &cases[index], &call, NULL);
        received acquire = next_request(&pair);
        reply_to(&pair, &acquire, 'A');
        assert_int_equal(outcome_of(&call), TICKETING_ERROR_INSUFFICIENT_LEASE);
        assert_null(call.ticket);
        received release = next_release(&pair);
        reply_to(&pair, &release, 'R');
    }
    end(&pair);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_end_of_the_lease_is_reported_once),
        cmocka_unit_test(a_lease_is_long_enough_if_the_lock_is_released_in_time),
        cmocka_unit_test_teardown(a_callback_that_is_too_late_gets_no_ticket, reset_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
