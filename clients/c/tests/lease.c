/* Tests of the time for which a holder can rely on its lock. */
#include <unistd.h>

#include "broker.h"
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

static void a_release_is_too_late_if_a_suspension_has_ended_the_lease(void **state) {
    (void)state;
    pair pair = connect_pair();
    call released;
    ticketing_ticket *ticket = granted(&pair);

    /* Don't read the lease before the release, because a ticket remembers a suspension that it has seen. */
    suspend(MS(1000) * TIMES.lease_seconds);
    start_release(ticket, &released);
    received release = next_release(&pair);
    reply_to(&pair, &release, 'R');
    assert_int_equal(outcome_of(&released), TICKETING_OK);

    assert_int_equal(ticketing_ticket_check_lease(ticket), TICKETING_ERROR_LEASE_ENDED);
    ticketing_ticket_free(ticket);
    end(&pair);
}

/* Cuts all connections, and waits until the broker has noticed. */
static void disconnect(pair *pair) {
    for (size_t peer = 0; peer < PEER_COUNT; peer++) {
        if (pair->peers[peer].fd >= 0) {
            lose(pair, peer);
        }
    }

    for (int is_connected = 1; is_connected; usleep(1000)) {
        pthread_mutex_lock(&pair->broker->lock);
        is_connected = broker_any_usable(pair->broker);
        pthread_mutex_unlock(&pair->broker->lock);
    }
}

/* Takes the next attempt of a release, and answers it as the step says. */
static void answer_attempt(pair *pair, char step) {
    received attempt = next_release(pair);
    if (step == 'A' || step == 'L') {
        refuse(pair, &attempt, step == 'A' ? CODE_NOT_ACTIVE : CODE_NO_LEADER);
    } else if (step == '-') {
        skip_time(pair, RELEASE_ATTEMPT_TIME);
    } else if (step == 'x') {
        disconnect(pair);
    } else if (step == 's') {
        suspend(MS(1000) * TIMES.lease_seconds);
        reply_to(pair, &attempt, 'N');
    } else {
        reply_to(pair, &attempt, step);
    }
}

/*
 * Plays one step of a release's fate:
 *
 *   c        the program calls the release
 *   t        that call ends unconfirmed
 *   _ +      all connections are cut; one is made again
 *   u        a connection breaks as soon as it is usable, so the attempt in its queue is never sent
 *   R N I    an attempt gets this answer
 *   A L      an attempt is refused with NotActive or NoLeader
 *   - x      an attempt stays unanswered, or is lost with all connections
 *   s        an attempt gets N after the lease has ended
 */
static void play(pair *pair, ticketing_ticket *ticket, call *released, char step) {
    if (step == 'c') {
        start_release(ticket, released);
    } else if (step == 't') {
        skip_time(pair, RELEASE_WINDOW);
        assert_int_equal(outcome_of(released), TICKETING_ERROR_RELEASE_UNCONFIRMED);
    } else if (step == '_') {
        disconnect(pair);
    } else if (step == '+') {
        pair->peers[0].fd = accept_peer(pair->listener, 0);
    } else if (step == 'u') {
        close(accept_peer_with(pair->listener, 0, "\1not a valid reply"));
    } else {
        answer_attempt(pair, step);
    }
}

static void a_release_proves_a_loss_unless_it_may_have_freed_the_key(void **state) {
    const struct {
        const char *steps;
        int is_proof;
    } fates[] = {
        {"cN", 1},  {"cALN", 1}, {"_c+N", 1}, {"_cu+N", 1}, {"_ctc+N", 1}, {"cR", 0},        {"cs", 0},
        {"cIN", 0}, {"cIAN", 0}, {"c-N", 0},  {"cx+N", 0},  {"cxtc+N", 0}, {"_ct+R_c+N", 0},
    };

    for (size_t index = 0; index < sizeof fates / sizeof *fates; index++) {
        pair pair = connect_pair();
        ticketing_ticket *ticket = granted(&pair);
        call released;
        for (const char *step = fates[index].steps; *step != 0; step++) {
            play(&pair, ticket, &released, *step);
        }
        outcome_of(&released);

        /* The verdict must outlast the lease. */
        suspend(MS(1000) * TIMES.lease_seconds);
        ticketing_status status = ticketing_ticket_check_lease(ticket);
        if (status != (fates[index].is_proof ? TICKETING_ERROR_LEASE_ENDED : TICKETING_OK)) {
            fail_msg("%s: %s", fates[index].steps, ticketing_status_name(status));
        }
        assert_int_equal(ticketing_ticket_is_proven_lost(ticket), fates[index].is_proof);

        ticketing_ticket_free(ticket);
        end(&pair);
        reset_clocks(state);
    }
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
        cmocka_unit_test_teardown(a_release_is_too_late_if_a_suspension_has_ended_the_lease, reset_clocks),
        cmocka_unit_test_teardown(a_release_proves_a_loss_unless_it_may_have_freed_the_key, reset_clocks),
        cmocka_unit_test_teardown(a_callback_that_is_too_late_gets_no_ticket, reset_clocks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
