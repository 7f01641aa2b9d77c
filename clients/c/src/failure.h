/* Descriptions of failures for logs. */
#ifndef TICKETING_FAILURE_H
#define TICKETING_FAILURE_H

#include "broker.h"

/* The remedy if a server without TLS sends no hello. */
#define SPEAKS_FIRST                                                                                                   \
    "the server may expect TLS, or a proxy may wait for the client's first byte; in this protocol the server speaks "  \
    "first"

/* The reason if a connection ends between the client's proof and the server's verdict. */
#define NO_VERDICT                                                                                                     \
    "the server closed the connection without a result; it has reached its connection limit or is stopping: check "    \
    "its log"

/* Whether no connection is usable, and the last verdict refused the token. The caller holds the lock. */
int failure_is_refusal(const ticketing_broker *broker);
/* Returns the status of a call that found no usable connection. The caller of both functions holds the lock. */
ticketing_status failure_unreachable(ticketing_broker *broker);
/* Returns the status of a call that ends for this cause, and remembers it for ticketing_broker_failure. */
ticketing_status failure_caused_by(ticketing_broker *broker, uint8_t leader, const connection *silent);
/* Describes a socket error. The string is static; that of strerror is not on every system. */
const char *failure_of_errno(int error);

#endif
