/* Decides whether a refused handshake counts as Unauthorized, or whether the token file has a new token to try. */
#ifndef TICKETING_REFUSAL_H
#define TICKETING_REFUSAL_H

#include "broker.h"

/*
 * Handles the refusal of a connection's token. A file system can be slow, so the token file is read on a short-lived
 * thread, which then sets `broker->is_refused`. The caller holds the lock.
 */
void refusal_handle(ticketing_broker *broker, const connection *refused);
/* Waits for that thread before the broker is destroyed, because the program may unload this code next. */
void refusal_join(ticketing_broker *broker);

#endif
