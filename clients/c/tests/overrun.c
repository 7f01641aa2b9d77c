/* Runs the README's programs with work that outlasts the lease. Needs a server in TICKETING_URL. */
#include <stdio.h>
#include <ticketing/ticketing.h>

static int has_overrun;

/* Lasts until a rival gets the key. Locks are not re-entrant, so the same broker can be the rival. */
static void work(ticketing_broker *broker) {
    const ticketing_acquire_options times = {.wait_ms = 20000, .lease_seconds = 30};
    ticketing_ticket *rival = NULL;
    has_overrun = ticketing_acquire(broker, "order-1234", &times, &rival) == TICKETING_OK;
    ticketing_ticket_free(rival);
}

#include "overrun_first.inc"
#include "overrun_retry.inc"

static int reports_overrun(const char *name, int (*program)(void)) {
    has_overrun = 0;
    int exit_code = program();

    if (!has_overrun) {
        fprintf(stderr, "%s: the work did not outlast its lease\n", name);
    } else if (exit_code == 0) {
        fprintf(stderr, "%s: the program hid the overrun\n", name);
    }
    return has_overrun && exit_code != 0;
}

int main(void) {
    int first_reports = reports_overrun("example.c", overrun_first);
    int retry_reports = reports_overrun("retry.c", overrun_retry);
    return first_reports && retry_reports ? 0 : 1;
}
