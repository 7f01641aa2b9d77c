/*
 * A connection to one address. It connects, performs the handshake, pipelines requests, and reconnects until it is
 * closed. The caller of all functions holds the broker's lock. None of them blocks.
 */
#ifndef TICKETING_CONNECTION_H
#define TICKETING_CONNECTION_H

#include "buffer.h"
#include "dial.h"
#include "options.h"
#include "requests.h"
#include "timer.h"
#include "tls.h"

typedef enum connection_state {
    /* Waits for the end of the back-off. */
    CONNECTION_DOWN,
    /* Waits for the addresses of the host. */
    CONNECTION_LOOKUP,
    CONNECTION_CONNECTING,
    CONNECTION_TLS,
    CONNECTION_HELLO,
    CONNECTION_VERDICT,
    CONNECTION_UP,
    CONNECTION_CLOSED
} connection_state;

typedef struct connection_listener {
    void *context;
    /* The connection needs the addresses of its host. The answer is a call of connection_looked_up. */
    void (*look_up)(void *context, connection *connection);
    /* A hello has named the connection's slot. Returns a usable connection that has this slot, otherwise NULL. */
    const connection *(*claim)(void *context, connection *connection);
    /* The server accepted or refused the token. */
    void (*verdict)(void *context, const connection *connection, int is_refused);
    /* The connection became usable. */
    void (*up)(void *context, connection *connection);
    /* The connection has ended, or an attempt to connect has failed. */
    void (*down)(void *context, connection *connection, int was_usable, const char *reason);
    /* The reply is an L, or says that the server is not the leader. */
    void (*hint)(void *context, connection *connection, const reply *reply);
    /* A connection was closed because it had received nothing since this time. */
    void (*silent)(void *context, int64_t since);
} connection_listener;

struct connection {
    const ticketing_options *options;
    const endpoint *endpoint;
    identity identity;
    SSL_CTX *tls_context;
    timers *timers;
    /* The broker's latest first sending of an acquire, in microseconds. */
    uint64_t *first_last;
    connection_listener listener;

    connection_state state;
    /* When the look-up or the handshake began. */
    int64_t step_since;
    /* Whether a look-up is under way. It cannot be stopped, so the next attempt waits for it. */
    int is_looking_up;
    /* From the last hello of a cluster's node, otherwise NO_SLOT. */
    uint8_t slot;
    /* The options' token_version when the last proof was made. */
    unsigned token_version;
    int fd;
    int64_t backoff;
    int64_t usable_since;
    int64_t received_at;
    /* Why the current session will end; why and when the last one ended. Static strings, `reason_text` or NULL. */
    const char *reason;
    const char *failure;
    int64_t failed_at;
    char reason_text[REASON_SIZE_BYTES];
    /* Whether the last session was ended because it received nothing. */
    int went_silent;
    /* Ends the current state. In a session, it is for probes. */
    timer timer;
    dial dial;
    tls tls;
    buffer incoming;
    buffer outgoing;

    /* Names the latest session in withdrawals. */
    keys *withdrawal_key;
    /* Whether the server has confirmed any withdrawal of this session. */
    int keeps_order;
    /* When the latest request was sent that the server has answered in this session. */
    moment proven;
    int accepts_probes;
    request probe;
    /* When the first release, withdrawal or probe after the last received byte was sent, otherwise 0. */
    int64_t asked_at;
    /* The session ends at this time unless a byte comes before. 0 if it is not suspected. */
    int64_t suspected_until;
    timer silence_timer;
    /* The first request of each session, unless the name is off. */
    request client_name;
    uint64_t next_id;
    requests requests;
};

void connection_init(connection *connection, const ticketing_options *options, const endpoint *endpoint,
                     const identity *identity, SSL_CTX *tls_context, timers *timers, uint64_t *first_last,
                     connection_listener listener);
/* Closes the connection for good and ends its requests. */
void connection_close(connection *connection);
int connection_is_usable(const connection *connection);
/* Whether it has connected without TLS, and has received nothing. */
int connection_awaits_first_byte(const connection *connection);
/* Queues a request. If the connection is not usable, the request ends as unsent at once. */
void connection_submit(connection *connection, request *request);
/* Removes a queued request. Its `ended` is not called. */
void connection_remove(request *request);
/* Ends the session if no byte has come since this time. The connection reconnects after the back-off. */
void connection_end_if_silent(connection *connection, int64_t since);
/* Connects to the addresses of the host, of which it takes ownership. NULL if there are none, for this reason. */
void connection_looked_up(connection *connection, struct addrinfo *addresses, const char *reason);
/* Ends a back-off pause early, because this server may be the leader. */
void connection_hurry(connection *connection);
/* Returns the socket to poll, -1 if there is none. */
int connection_socket(const connection *connection);
/* Returns the events to poll: 1 readable, 2 writable, 0 if there is no socket. */
int connection_events(const connection *connection);
/* Reads and writes without blocking. */
void connection_process(connection *connection, int is_readable);
/* Sends queued requests until the socket is full. */
void connection_flush(connection *connection);

#endif
