/*
 * The event loop of a broker. It runs on the broker's thread, or inside ticketing_broker_process. The caller of all
 * functions holds the lock, which is released while the loop waits and while it reports outcomes.
 */
#ifndef TICKETING_LOOP_H
#define TICKETING_LOOP_H

#include "broker.h"

/* Returns 0 if no file descriptor is available. */
int loop_init(ticketing_broker *broker);
/* Makes the loop look at new work. */
void loop_wake(ticketing_broker *broker);
/*
 * The same for a call that has just queued a request. If it will block and is the only call, it sends the request
 * itself, and the loop sleeps until the answer comes. Not for code that the loop runs with the lock.
 */
void loop_send(ticketing_broker *broker, int will_block);
/* Whether this is the broker's thread, which runs a callback. Needs no lock. */
int loop_is_here(const ticketing_broker *broker);
/* Wakes the blocked calls that have an outcome. Any thread may do this, in case a callback holds up the loop. */
void loop_wake_callers(ticketing_broker *broker);
/* Runs until the broker has closed and all outcomes are reported. */
void loop_run(ticketing_broker *broker);
/*
 * Serves the connections once, so that a callback on the broker's thread can wait for an outcome. It runs no other
 * callback. Returns at the latest at `deadline`.
 */
void loop_run_inside_callback(ticketing_broker *broker, int64_t deadline);

#endif
