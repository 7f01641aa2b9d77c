/* A broker whose server is played by the test, which answers every request itself. */
#ifndef TICKETING_TEST_PEERS_H
#define TICKETING_TEST_PEERS_H

#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "bounds.h"
#include "protocol.h"
#include "ticketing/ticketing.h"

#define PEER_COUNT 2
/* The token of every grant. */
#define TOKEN 7

static const ticketing_key KEY = {"k", 1};
static const ticketing_acquire_options TIMES = {20000, 30, 0};

/* The broker and the server's ends of its connections. */
typedef struct pair {
    ticketing_broker *broker;
    int listener;
    struct pollfd peers[PEER_COUNT];
} pair;

typedef struct received {
    size_t peer;
    char op;
    uint64_t id;
    /* Of a release or a restart. */
    uint64_t token;
    /* Of the note before an acquire, otherwise 0. */
    uint64_t note_first;
    uint64_t note_now;
    size_t key_size;
    uint8_t key[KEY_SIZE_BYTES_MAX];
} received;

/* A call with a callback. */
typedef struct call {
    sem_t ended;
    ticketing_status status;
    ticketing_ticket *ticket;
} call;

/*
 * Opens a listener on 127.0.0.1, and makes options with its address, in which the host has this name. The client name
 * is off.
 */
int listen_on_loopback(const char *host, ticketing_options **options);
/* Accepts a connection of a single server. All bytes of its nonce are `number`. */
int accept_peer(int listener, uint8_t number);
/* Like accept_peer, but sends these bytes, in one write, in answer to the proof. */
int accept_peer_with(int listener, uint8_t number, const char *verdict);
pair connect_pair(void);
/* The listener gets the broker's events. */
pair connect_pair_with(ticketing_listener listener, void *context);
/* Returns the next request that is no note. Notes are answered. */
received next_request(pair *pair);
/* Answers with a frame that has no detail, or with a grant. */
void reply_to(pair *pair, const received *request, char op);
/* Answers with an E. */
void refuse(pair *pair, const received *request, uint8_t code);
/* Returns the next request, which must withdraw this acquire. */
received next_withdrawal(pair *pair, const received *acquire);
/* Returns the next request, which must be a probe on the connection of this acquire. */
received next_probe(pair *pair, const received *acquire);
/* Returns the next request, which must release the lock of the last grant. */
received next_release(pair *pair);
void lose(pair *pair, size_t peer);
/* Closes the broker. It must have sent nothing else. */
void end(pair *pair);

/* Starts to acquire the key. `operation` may be NULL. */
void start_acquire(pair *pair, const ticketing_acquire_options *options, call *call, ticketing_operation **operation);
void start_long_wait(pair *pair, uint32_t wait_max_seconds, call *call, ticketing_operation **operation);
void start_release(ticketing_ticket *ticket, call *call);
/* Waits for the outcome of a call. */
ticketing_status outcome_of(call *call);
/* Stores the status in a call. */
void release_ended(void *context, ticketing_status status);
/* Acquires the key. */
ticketing_ticket *granted(pair *pair);
ticketing_ticket *granted_for(pair *pair, uint32_t lease_seconds);

#endif
