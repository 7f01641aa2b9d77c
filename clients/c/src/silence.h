/* Detects and closes connections that have gone silent. Call these functions with the broker's mutex held. */
#ifndef TICKETING_SILENCE_H
#define TICKETING_SILENCE_H

#include "connection.h"

/* Resets the silence detection for a new session. */
void silence_begin(connection *connection);
/* Records that a release, renewal, withdrawal or probe is being sent, which should be answered promptly. */
void silence_asked(connection *connection, int64_t now);
/* Records that data has arrived, which ends any liveness check. */
void silence_heard(connection *connection);
/* Starts a liveness check if a request is unanswered. Called when another node announces itself as the leader. */
void silence_suspect(connection *connection);
/*
 * Called when another connection has been silent from `since` on. Closes `connection` too if it has received nothing
 * after that time, unless it isn't usable.
 */
void silence_share(connection *connection, int64_t since);

#endif
