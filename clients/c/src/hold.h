/*
 * A long hold: renews the lease of a ticket until the program gives the lock back, the hold is lost, or it reaches
 * its bound. The caller of all functions holds the lock.
 */
#ifndef TICKETING_HOLD_H
#define TICKETING_HOLD_H

#include "release.h"

/* Gets the outcome of the first renewal: OK, or the status of the acquire. */
typedef void (*hold_confirmed)(void *context, ticketing_status status);

/* Part of the memory of its ticket, which stops it before it is freed. */
typedef struct hold {
    /* Member of the broker's list from the first renewal until the hold stops. The first field. */
    list_link link;
    ticketing_ticket *ticket;
    int64_t lease;
    int64_t length_max;
    /* When the first renewal began, and the most that the monotonic clock was seen to have missed since then. */
    moment first;
    int64_t missed;
    /* The renewal that is running and when it began, or NULL while the timer waits for the next. */
    release *renewal;
    moment began;
    timer timer;
    /* NULL after the first renewal. */
    hold_confirmed confirmed;
    void *context;
} hold;

void hold_init(hold *hold, ticketing_ticket *ticket, int64_t length_max);
/* Sends the first renewal of a lock that was just granted. Calls back once, unless the hold is stopped before. */
void hold_begin(hold *hold, hold_confirmed confirmed, void *context);
/* Sends no more renewals and ignores their answers. The lease runs on. Idempotent. */
void hold_stop(hold *hold);
void hold_stop_all(ticketing_broker *broker);

#endif
