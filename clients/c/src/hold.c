#include "hold.h"

#include <stdlib.h>

#include "lease.h"
#include "loop.h"

/*
 * One renewal of a lease, which is sent and retried like a release. Each renewal is a separate object, so that a late
 * answer to an earlier renewal can't confirm the current one.
 */
typedef struct renewal {
    release release;
    /* The hold being renewed, or NULL once it has stopped. */
    hold *hold;
} renewal;

static ticketing_broker *broker_of(const hold *hold) { return hold->ticket->release.broker; }

void hold_stop(hold *hold) {
    release *running = hold->renewal;
    list_remove(&hold->link);
    timer_disarm(&broker_of(hold)->timers, &hold->timer);
    if (running != NULL) {
        hold->renewal = NULL;
        ((renewal *)running)->hold = NULL;
        release_expire(running);
    }
}

void hold_stop_all(ticketing_broker *broker) {
    while (broker->holds.next != &broker->holds) {
        hold_stop((hold *)broker->holds.next);
    }
}

/*
 * Restarts the ticket's lease from when the confirmed renewal began. Schedules the next renewal, unless this lease
 * already reaches the hold's limit.
 */
static void extend(hold *hold) {
    int64_t elapsed = hold->began.at - hold->first.at;
    int64_t missed = hold->began.wall - hold->first.wall - elapsed;
    if (missed > SUSPENSION_MIN && missed > hold->missed) {
        hold->missed = missed;
    }

    int64_t left = hold->length_max - elapsed - hold->missed;
    ticket_set_lease(hold->ticket, hold->began, left < hold->lease ? left : hold->lease);
    if (left > hold->lease) {
        timer_arm(&broker_of(hold)->timers, &hold->timer, hold->began.at + hold->lease / RESTARTS_PER_LEASE);
    } else {
        hold_stop(hold);
    }
}

static ticketing_status acquire_status(ticketing_status renewal_status) {
    switch (ticketing_kind(renewal_status)) {
    case TICKETING_NOT_HELD:
        return TICKETING_ERROR_INSUFFICIENT_LEASE;
    case TICKETING_ERROR_REJECTED:
        return TICKETING_ERROR_HOLD_REFUSED;
    case TICKETING_ERROR_RELEASE_UNCONFIRMED:
        return TICKETING_ERROR_INDETERMINATE;
    default:
        return renewal_status;
    }
}

/* Handles the first renewal's result. No work has started yet, so it is harmless if the original lease ran out. */
static void first_ended(hold *hold, ticketing_status status) {
    hold_confirmed confirmed = hold->confirmed;
    hold->confirmed = NULL;
    if (status == TICKETING_OK) {
        extend(hold);
    } else {
        hold_stop(hold);
    }
    confirmed(hold->context, acquire_status(status));
}

static void later_ended(hold *hold, ticketing_status status) {
    int64_t left = ticket_valid_before(hold->ticket) - clock_now();
    if (left > 0 && status == TICKETING_OK) {
        extend(hold);
        return;
    }

    hold_stop(hold);
    if (left > 0 && status == TICKETING_NOT_HELD) {
        hold->ticket->lease_length -= left;
        lease_shortened(hold->ticket);
    }
}

static void renewal_ended(release *release, ticketing_status status) {
    hold *hold = ((renewal *)release)->hold;
    if (hold == NULL) {
        return;
    }
    hold->renewal = NULL;
    if (hold->confirmed != NULL) {
        first_ended(hold, status);
    } else {
        later_ended(hold, status);
    }
}

/*
 * Returns a renewal's deadline. It is recomputed for each attempt, because suspending the machine moves the lease's
 * end.
 */
static int64_t deadline_of(const release *release) {
    const hold *hold = ((const renewal *)release)->hold;
    return hold->confirmed != NULL ? hold->first.at + RELEASE_WINDOW : ticket_valid_before(hold->ticket);
}

/* Starts renewing the lease. Returns 0 if out of memory. */
static int start_renewal(hold *hold, moment now) {
    const release *grant = &hold->ticket->release;
    renewal *next = malloc(sizeof *next);
    if (next == NULL) {
        return 0;
    }

    release_init(&next->release, grant->broker, keys_retain(grant->keys), renewal_ended);
    next->release.token = grant->token;
    next->release.restart_deadline = deadline_of;
    next->release.outlasts_refusals = hold->confirmed == NULL;
    next->hold = hold;

    hold->renewal = &next->release;
    hold->began = now;

    release_run(&next->release, now.at, deadline_of(&next->release));
    loop_wake(grant->broker);
    release_drop(&next->release);
    return 1;
}

static void timer_is_due(void *owner) {
    hold *hold = owner;
    moment now = clock_moment(clock_now());
    if (now.at >= ticket_valid_before(hold->ticket)) {
        hold_stop(hold);
    } else if (!start_renewal(hold, now)) {
        timer_arm(&broker_of(hold)->timers, &hold->timer, now.at + RETRY_PAUSE_MAX);
    }
}

void hold_init(hold *hold, ticketing_ticket *ticket, int64_t length_max) {
    *hold = (struct hold){.ticket = ticket, .length_max = length_max};
    list_init(&hold->link);
    timer_init(&hold->timer, timer_is_due, hold);
}

void hold_begin(hold *hold, hold_confirmed confirmed, void *context) {
    hold->lease = hold->ticket->lease_length;
    hold->first = clock_moment(clock_now());
    hold->confirmed = confirmed;
    hold->context = context;

    list_append(&broker_of(hold)->holds, &hold->link);
    if (!start_renewal(hold, hold->first)) {
        first_ended(hold, TICKETING_ERROR_RESOURCES);
    }
}
