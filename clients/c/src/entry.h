/*
 * Takes the broker's lock for a call of the program.
 *
 * A signal handler may keep its thread for a long time. If that thread held the lock, the event loop could neither read
 * replies nor renew leases, and all long holds of the broker would be lost. So signals wait until the call has left.
 */
#ifndef TICKETING_ENTRY_H
#define TICKETING_ENTRY_H

#include <signal.h>

#include "broker.h"

typedef struct entry {
    ticketing_broker *broker;
    int defers_signals;
    sigset_t mask_before;
} entry;

/* The caller must not wait for anything before it calls entry_end. */
void entry_begin(entry *entry, ticketing_broker *broker);
void entry_end(entry *entry);

#endif
