/* Descriptions of failures for logs. */
#ifndef TICKETING_FAILURE_H
#define TICKETING_FAILURE_H

#include "broker.h"

/* The reason if a connection without TLS has received no byte. In this protocol, the server speaks first. */
#define NO_HELLO                                                                                                       \
    "the server accepted the connection but sent nothing; use ticketings:// if the server has TLS, or else check "     \
    "the port, and any proxy or service mesh that waits for the client's first byte; if this address is a proxy, "     \
    "the server behind it may be down"

/* For users who write user:password in the URL, as they do for other services. */
#define COLON_HINT "in a URL, a colon before the @ is part of the token: write ticketing://TOKEN@HOST"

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
/* Returns the reason for a failed dial, which is `reason` unless the endpoint explains the failure better. */
const char *failure_of_dial(const endpoint *endpoint, const char *reason);
/* Adds to `text` why a server refused the proof of a client with these options. */
void failure_append_refusal(const ticketing_options *options, char *text, size_t size);

#endif
