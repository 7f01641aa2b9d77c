/* Opens a TCP connection to a host. Attempts on its addresses overlap, so a dead address causes little delay. */
#ifndef TICKETING_DIAL_H
#define TICKETING_DIAL_H

#include <netdb.h>
#include <stddef.h>
#include <stdint.h>

#include "bounds.h"

#define DIAL_PENDING (-1)
#define DIAL_FAILED (-2)

typedef struct dial_attempt {
    int fd;
    int64_t deadline;
} dial_attempt;

typedef struct dial {
    struct addrinfo *addresses;
    struct addrinfo *next_address;
    size_t tried_count;
    /* When the next address is tried. */
    int64_t next_at;
    /* The connection attempts in progress, oldest first. */
    dial_attempt attempts[ADDRESS_COUNT_MAX];
    size_t attempt_count;
    /* Why the last attempt failed. A static string. */
    const char *reason;
} dial;

/* Prepares to connect to the addresses, and takes ownership of them. */
void dial_begin(dial *dial, struct addrinfo *addresses);
/* Returns the first socket that has connected, which the caller then owns, or DIAL_PENDING or DIAL_FAILED. */
int dial_advance(dial *dial, int64_t now);
/* After DIAL_PENDING, call dial_advance again when dial_socket is writable or the time from dial_due has come. */
int dial_socket(const dial *dial);
int64_t dial_due(const dial *dial, int64_t now);
/* Closes the sockets of the remaining attempts, and frees the addresses. */
void dial_end(dial *dial);

#endif
