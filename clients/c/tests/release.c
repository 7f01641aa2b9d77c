/* Tests of releases. */
#include "peers.h"

typedef struct blocking {
    ticketing_broker *broker;
    ticketing_status first_release;
    ticketing_status acquire;
    ticketing_status second_release;
    sem_t ended;
} blocking;

static void make_blocking_calls(void *context, ticketing_status status, ticketing_ticket *ticket) {
    blocking *blocking = context;
    ticketing_ticket *next = NULL;
    assert_int_equal(status, TICKETING_OK);
    assert_int_equal(ticketing_broker_wait_ready(blocking->broker, 1000), TICKETING_OK);
    blocking->first_release = ticketing_release(ticket);
    blocking->acquire = ticketing_acquire(blocking->broker, "k", &TIMES, &next);
    blocking->second_release = ticketing_release(next);
    ticketing_ticket_free(ticket);
    ticketing_ticket_free(next);
    sem_post(&blocking->ended);
}

static void a_callback_can_make_blocking_calls(void **state) {
    (void)state;
    pair pair = connect_pair();
    blocking blocking = {.broker = pair.broker};
    sem_init(&blocking.ended, 0, 0);
    assert_int_equal(ticketing_acquire_start(pair.broker, &KEY, 1, &TIMES, make_blocking_calls, &blocking, NULL),
                     TICKETING_OK);
    for (const char *op = "ARAR"; *op != 0; op++) {
        received request = next_request(&pair);
        assert_int_equal(request.op, *op);
        reply_to(&pair, &request, *op);
    }
    sem_wait(&blocking.ended);
    assert_int_equal(blocking.first_release, TICKETING_OK);
    assert_int_equal(blocking.acquire, TICKETING_OK);
    assert_int_equal(blocking.second_release, TICKETING_OK);
    end(&pair);
}

static void a_null_ticket_holds_no_lock(void **state) {
    (void)state;
    assert_int_equal(ticketing_release(NULL), TICKETING_NOT_HELD);
    assert_int_equal(ticketing_release_start(NULL, NULL, NULL), TICKETING_NOT_HELD);
    assert_int_equal(ticketing_release_start(NULL, release_ended, NULL), TICKETING_NOT_HELD);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_null_ticket_holds_no_lock),
        cmocka_unit_test(a_callback_can_make_blocking_calls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
