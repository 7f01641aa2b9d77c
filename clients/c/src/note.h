/* A note is a queue position hint, which lets a retried acquire keep its place in the server's queue. */
#ifndef TICKETING_NOTE_H
#define TICKETING_NOTE_H

#include "connection.h"

/*
 * Call this just before sending an acquire with a nonzero wait. For a retry, it returns the note to send first, which
 * is already queued on the connection and frees itself. Returns NULL for the first attempt, or if out of memory.
 */
request *note_before(connection *connection, request *acquire, int64_t now);

#endif
