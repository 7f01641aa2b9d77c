#ifndef TICKETING_WITHDRAWAL_H
#define TICKETING_WITHDRAWAL_H

#include "release.h"

/*
 * Withdraws a sent acquire on its own connection. If no byte has come from the server at `overdue_at` since the acquire
 * was sent, the connection ends. The caller of both functions holds the lock.
 */
void withdraw(ticketing_broker *broker, const request *acquire, int64_t overdue_at);
/*
 * Withdraws an acquire whose connection has ended, over other connections. `ended`, which may be NULL, learns whether a
 * server confirms it. It is never called before this function returns. The result is valid until `ended` has returned,
 * and is NULL if the broker has closed or is out of memory.
 */
release *withdraw_lost(ticketing_broker *broker, const request *acquire, int64_t deadline,
                       void (*ended)(void *context, int is_confirmed), void *context);

#endif
