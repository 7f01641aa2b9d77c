/* Runs the README's retry loop with work that takes a second, busy lock. Needs a server in TICKETING_URL. */
#include <stdio.h>
#include <stdlib.h>
#include <ticketing/ticketing.h>

static const ticketing_acquire_options ONE_TRY = {.wait_ms = 0, .lease_seconds = 30};
static int runs;
static ticketing_status second_status;

static void require(int condition, const char *problem) {
    if (!condition) {
        fprintf(stderr, "%s\n", problem);
        exit(1);
    }
}

static ticketing_status work(ticketing_broker *broker) {
    require(++runs == 1, "the work ran twice");

    /* Locks are not re-entrant, so the first ticket keeps the key busy. */
    ticketing_ticket *first = NULL;
    ticketing_ticket *second = NULL;
    require(ticketing_acquire(broker, "busy", &ONE_TRY, &first) == TICKETING_OK, "the key was not free");
    second_status = ticketing_acquire(broker, "busy", &ONE_TRY, &second);
    ticketing_ticket_free(first);
    return second_status;
}

#include "readme_retry.inc"

int main(void) {
    require(readme_retry() != 0, "the example hid the failure of its work");
    require(second_status == TICKETING_ERROR_TIMEOUT, "the work did not time out on the busy key");
    return 0;
}
