/*
 * A long hold renews a ticket's lease until the program releases the lock, the hold is lost, or it reaches its time
 * limit. Call these functions with the broker's mutex held.
 */
#ifndef TICKETING_HOLD_H
#define TICKETING_HOLD_H

#include "release.h"

/* Called when the first renewal ends, with TICKETING_OK or the error that the acquire should report. */
typedef void (*hold_confirmed)(void *context, ticketing_status status);

/* A hold is allocated together with its ticket, and must be stopped before the ticket is freed. */
typedef struct hold {
    /* Links a running hold into the broker's list. Must be the first field, because links are cast to holds. */
    list_link link;
    ticketing_ticket *ticket;
    int64_t lease;
    int64_t length_max;
    /*
     * `first` is when the first renewal began. `missed` is the time since then that the monotonic clock didn't count,
     * because the machine was suspended.
     */
    moment first;
    int64_t missed;
    /* The renewal in progress (NULL between renewals), and when the latest renewal began. */
    release *renewal;
    moment began;
    timer timer;
    /* The callback for the first renewal's result. NULL once it has been called. */
    hold_confirmed confirmed;
    void *context;
} hold;

void hold_init(hold *hold, ticketing_ticket *ticket, int64_t length_max);
/*
 * Sends the first renewal of a lock that was just granted. Calls `confirmed` once with the result, unless the hold is
 * stopped first.
 */
void hold_begin(hold *hold, hold_confirmed confirmed, void *context);
/* Stops renewing, and ignores outstanding answers. The current lease stays valid until it ends. Idempotent. */
void hold_stop(hold *hold);
void hold_stop_all(ticketing_broker *broker);

#endif
