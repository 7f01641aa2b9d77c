/* Tests of long holds. The lease is 30 s, so a renewal is due every 10 s. */
#include <unistd.h>

#include "clock.h"
#include "clocks.h"

/* For the time that a test itself takes. */
#define SLACK_MS 4000
#define BOUND_SECONDS 3600

static void hold_ended(void *context, ticketing_status status, ticketing_ticket *ticket) {
    ((call *)context)->ticket = ticket;
    ((call *)context)->status = status;
    sem_post(&((call *)context)->ended);
}

static received next_renewal(pair *pair) {
    received request = next_request(pair);
    assert_int_equal(request.op, 'G');
    assert_int_equal(request.token, TOKEN);
    assert_int_equal(request.key_size, 5);
    assert_memory_equal(request.key, "\2\1 \1k", 5);
    return request;
}

/* Grants a long hold, and returns its first renewal. */
static received start_hold(pair *pair, uint32_t bound_seconds, call *call) {
    sem_init(&call->ended, 0, 0);
    assert_int_equal(ticketing_hold_start(pair->broker, &KEY, 1, &TIMES, bound_seconds, hold_ended, call, NULL),
                     TICKETING_OK);
    received acquire = next_request(pair);
    reply_to(pair, &acquire, 'A');
    return next_renewal(pair);
}

static ticketing_ticket *held(pair *pair, uint32_t bound_seconds) {
    call call;
    received renewal = start_hold(pair, bound_seconds, &call);
    reply_to(pair, &renewal, 'G');
    assert_int_equal(outcome_of(&call), TICKETING_OK);
    return call.ticket;
}

static received skip_to_renewal(pair *pair) {
    skip_time(pair, MS(10000));
    return next_renewal(pair);
}

/* Waits until the ticket has about this time left. */
static void await_left(const ticketing_ticket *ticket, uint32_t left_ms) {
    for (int waited_ms = 0; waited_ms < SLACK_MS && ticketing_ticket_remaining_ms(ticket) < left_ms - SLACK_MS;
         waited_ms++) {
        usleep(1000);
    }
    assert_in_range(ticketing_ticket_remaining_ms(ticket), left_ms - SLACK_MS, left_ms);
}

static void confirm_release(pair *pair) {
    received release = next_release(pair);
    reply_to(pair, &release, 'R');
}

static void free_and_end(pair *pair, ticketing_ticket *ticket) {
    ticketing_ticket_free(ticket);
    confirm_release(pair);
    end(pair);
}

static void renewals_outlast_a_refusal_and_end_at_the_bound(void **state) {
    (void)state;
    pair pair = connect_pair();
    ticketing_ticket *ticket = held(&pair, 48);
    received renewal = skip_to_renewal(&pair);
    refuse(&pair, &renewal, 1);
    renewal = next_renewal(&pair);
    reply_to(&pair, &renewal, 'G');
    await_left(ticket, 30000);
    renewal = skip_to_renewal(&pair);
    reply_to(&pair, &renewal, 'G');
    await_left(ticket, 28000);
    skip_time(&pair, MS(28000));
    assert_int_equal(ticketing_ticket_check_lease(ticket), TICKETING_ERROR_LEASE_ENDED);
    free_and_end(&pair, ticket);
}

static void a_suspension_counts_towards_the_bound(void **state) {
    (void)state;
    pair pair = connect_pair();
    ticketing_ticket *ticket = held(&pair, 42);
    suspend(MS(10000));
    received renewal = skip_to_renewal(&pair);
    reply_to(&pair, &renewal, 'G');
    await_left(ticket, 22000);
    free_and_end(&pair, ticket);
}

static void a_suspension_during_a_renewal_shortens_the_renewed_lease(void **state) {
    (void)state;
    pair pair = connect_pair();
    call call;

    received renewal = start_hold(&pair, BOUND_SECONDS, &call);
    suspend(MS(4500));
    reply_to(&pair, &renewal, 'G');
    assert_int_equal(outcome_of(&call), TICKETING_OK);
    await_left(call.ticket, 25500);

    renewal = skip_to_renewal(&pair);
    suspend(MS(4500 + 7000));
    reply_to(&pair, &renewal, 'G');
    await_left(call.ticket, 23000);

    free_and_end(&pair, call.ticket);
}

static void a_lost_hold_is_reported(void **state) {
    (void)state;
    pair pair = connect_pair();
    call ended;
    ticketing_ticket *ticket = held(&pair, BOUND_SECONDS);
    sem_init(&ended.ended, 0, 0);
    assert_int_equal(ticketing_ticket_on_lease_end(ticket, release_ended, &ended), TICKETING_OK);
    received renewal = skip_to_renewal(&pair);
    reply_to(&pair, &renewal, 'N');
    /* The lease would end in 20 s. */
    int64_t answered_at = clock_now();
    assert_int_equal(outcome_of(&ended), TICKETING_ERROR_LEASE_ENDED);
    assert_true(clock_now() - answered_at < MS(SLACK_MS));
    assert_int_equal(ticketing_ticket_remaining_ms(ticket), 0);
    free_and_end(&pair, ticket);
}

static void a_late_answer_revives_nothing(void **state) {
    (void)state;
    pair pair = connect_pair();
    ticketing_ticket *ticket = held(&pair, BOUND_SECONDS);
    received renewal = skip_to_renewal(&pair);
    suspend(MS(21000));
    assert_int_equal(ticketing_ticket_remaining_ms(ticket), 0);
    reply_to(&pair, &renewal, 'G');
    /* This grant follows the answer on its connection. */
    ticketing_ticket_free(granted(&pair));
    confirm_release(&pair);
    assert_int_equal(ticketing_ticket_remaining_ms(ticket), 0);
    free_and_end(&pair, ticket);
}

static void releasing_and_closing_do_not_wait_for_a_renewal(void **state) {
    (void)state;
    pair pair = connect_pair();
    ticketing_ticket *ticket = held(&pair, BOUND_SECONDS);
    skip_to_renewal(&pair);
    free_and_end(&pair, ticket);
    pair = connect_pair();
    ticket = held(&pair, BOUND_SECONDS);
    skip_to_renewal(&pair);
    end(&pair);
    await_left(ticket, 20000);
    ticketing_ticket_free(ticket);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(renewals_outlast_a_refusal_and_end_at_the_bound, reset_clocks),
        cmocka_unit_test_teardown(a_suspension_counts_towards_the_bound, reset_clocks),
        cmocka_unit_test_teardown(a_suspension_during_a_renewal_shortens_the_renewed_lease, reset_clocks),
        cmocka_unit_test_teardown(a_lost_hold_is_reported, reset_clocks),
        cmocka_unit_test_teardown(a_late_answer_revives_nothing, reset_clocks),
        cmocka_unit_test_teardown(releasing_and_closing_do_not_wait_for_a_renewal, reset_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
