/* Tests of long waits over times that only a moved clock can reach. */
#include <string.h>
#include <unistd.h>

#include "acquire.h"
#include "clocks.h"

#define DAY MS(86400000)
/* How often the broker is looked at, with pauses of 1 ms, before a test fails. */
#define LOOK_COUNT_MAX 20000

/* Waits until the broker has no connection, and this many withdrawals in the foreground and in the background. */
static void expect_withdrawals(pair *pair, unsigned running, unsigned unwanted) {
    ticketing_broker *broker = pair->broker;
    for (int look = 0; look < LOOK_COUNT_MAX; look++) {
        pthread_mutex_lock(&broker->lock);
        int has_settled = !broker_any_usable(broker) && timers_next(&broker->timers) > clock_now();
        int is_expected = broker->unfinished_count == running && broker->unwanted_count == unwanted;
        pthread_mutex_unlock(&broker->lock);
        if (has_settled && is_expected) {
            return;
        }
        usleep(1000);
    }
    fail_msg("the broker does not have %u running and %u unwanted withdrawals", running, unwanted);
}

/* Starts a wait of 7 days, whose request is lost in an outage that has lasted 6 days. Returns the request. */
static received lose_for_days(pair *pair, call *call, ticketing_operation **operation) {
    start_long_wait(pair, LONG_WAIT_SECONDS_MAX, call, operation);
    received acquire = next_request(pair);
    lose(pair, 0);
    lose(pair, 1);
    expect_withdrawals(pair, 1, 0);
    skip_time(pair, 6 * DAY);
    expect_withdrawals(pair, 1, 0);
    return acquire;
}

static void confirm_withdrawal(pair *pair, const received *acquire) {
    pair->peers[0].fd = accept_peer(pair->listener, PEER_COUNT);
    received withdrawal = next_withdrawal(pair, acquire);
    reply_to(pair, &withdrawal, 'R');
}

static void a_long_wait_outlasts_an_outage_of_days(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    ticketing_operation *operation = NULL;
    received acquire = lose_for_days(&pair, &call, &operation);
    assert_in_range(acquire_bound(operation) - clock_now(), DAY / 2, DAY + ANSWER_GRACE);
    ticketing_operation_free(operation);
    confirm_withdrawal(&pair, &acquire);
    acquire = next_request(&pair);
    assert_true(acquire.note_now - acquire.note_first >= 6 * DAY / 1000);
    reply_to(&pair, &acquire, 'A');
    assert_int_equal(outcome_of(&call), TICKETING_OK);
    ticketing_ticket_free(call.ticket);
    received release = next_release(&pair);
    reply_to(&pair, &release, 'R');
    end(&pair);
}

/* The withdrawal must have its whole time in the background, and no more. */
static void expect_background_window(pair *pair) {
    expect_withdrawals(pair, 0, 1);
    skip_time(pair, UNWANTED_WINDOW / 2);
    expect_withdrawals(pair, 0, 1);
    skip_time(pair, UNWANTED_WINDOW / 2);
    expect_withdrawals(pair, 0, 0);
}

static void a_cancelled_long_wait_is_not_withdrawn_for_days(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    ticketing_operation *operation = NULL;
    lose_for_days(&pair, &call, &operation);
    ticketing_operation_cancel(operation);
    ticketing_operation_free(operation);
    assert_int_equal(outcome_of(&call), TICKETING_ERROR_CANCELLED);
    skip_time(&pair, RELEASE_WINDOW);
    expect_background_window(&pair);
    end(&pair);
}

static void a_withdrawal_goes_on_after_the_whole_wait(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;
    lose_for_days(&pair, &call, NULL);
    skip_time(&pair, DAY + ANSWER_GRACE);
    expect_background_window(&pair);
    assert_int_equal(outcome_of(&call), TICKETING_ERROR_INDETERMINATE);
    end(&pair);
}

static void messages_name_the_options(void **state) {
    (void)state;
    assert_null(ticketing_long_wait_problem(&KEY, 1, &TIMES, 604800, 0));
    assert_non_null(strstr(ticketing_long_wait_problem(&KEY, 1, &TIMES, 604801, 0), "wait_max: "));
    assert_non_null(strstr(ticketing_long_wait_problem(&KEY, 1, &TIMES, 3600, 29), "hold_max: "));
    assert_non_null(strstr(ticketing_strerror(TICKETING_ERROR_CLIENT_CAPACITY), "ticketing_options_set_pending_max"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_long_wait_outlasts_an_outage_of_days, reset_clocks),
        cmocka_unit_test_teardown(a_cancelled_long_wait_is_not_withdrawn_for_days, reset_clocks),
        cmocka_unit_test_teardown(a_withdrawal_goes_on_after_the_whole_wait, reset_clocks),
        cmocka_unit_test(messages_name_the_options),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
