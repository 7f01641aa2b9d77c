#ifndef TICKETING_ACQUIRE_H
#define TICKETING_ACQUIRE_H

#include "broker.h"

/*
 * Starts an acquire as ticketing_acquire_start does. If `is_wake_up` is set, the callback only wakes a blocked call.
 * `wait_max_seconds` is 0 for an ordinary wait, and `hold_max_seconds` is NULL for a plain lock.
 */
ticketing_status acquire_start(ticketing_broker *broker, const ticketing_key *keys, size_t count,
                               const ticketing_acquire_options *options, uint32_t wait_max_seconds,
                               const uint32_t *hold_max_seconds, ticketing_acquired callback, void *context,
                               int is_wake_up, ticketing_operation **operation);
/* Returns when the event loop must have ended the acquire. */
int64_t acquire_bound(const ticketing_operation *acquire);
/* Ends an acquire, unless it has ended, because the event loop has not done so in time. The caller holds the lock. */
void acquire_expire(ticketing_operation *acquire);
/* Sends the acquires that wait for a usable connection, in the order in which they began. The caller holds the lock. */
void acquire_resume_all(ticketing_broker *broker);
/* Ends a pending acquire because the broker closes. The caller holds the lock. */
void acquire_close(list_link *link);

#endif
