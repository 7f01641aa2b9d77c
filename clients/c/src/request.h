/* A request on one connection. */
#ifndef TICKETING_REQUEST_H
#define TICKETING_REQUEST_H

#include "clock.h"
#include "protocol.h"

typedef struct request request;
typedef struct connection connection;

typedef enum request_state {
    REQUEST_DONE,
    /* No byte has been written to the socket. */
    REQUEST_QUEUED,
    /* The server may have received it. Set before the first byte is written to the socket. */
    REQUEST_SENT
} request_state;

typedef enum request_end {
    END_ANSWERED,
    /* The server may have received it, but no answer will come. */
    END_LOST,
    /* No byte was written to the socket, so the server did not receive it. */
    END_UNSENT
} request_end;

struct request {
    char kind;
    int is_withdrawal;
    /* A note or the client's name. Nothing waits for the answer, which is ignored. */
    int is_note;
    /* Whether it is an acquire with a wait, and when that was first sent: in microseconds, 0 before. */
    int keeps_place;
    uint64_t first;
    request_state state;
    connection *connection;
    uint64_t id;
    moment sent;
    void *owner;
    /* Encodes the request when it is sent. Returns the size. */
    size_t (*frame)(request *request, uint64_t id, int64_t now, uint8_t frame[REQUEST_SIZE_MAX]);
    /* Called once. The reply is NULL unless the request was answered. */
    void (*ended)(request *request, request_end end, const reply *reply);
    /* Links of the list in `requests`. */
    request *previous;
    request *next;
};

#endif
