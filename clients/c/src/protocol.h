/* The client protocol, version 3: encodes requests, decodes replies, and answers the server's hello. No I/O. */
#ifndef TICKETING_PROTOCOL_H
#define TICKETING_PROTOCOL_H

#include <stddef.h>
#include <stdint.h>

#include "keys.h"

#define HEAD_SIZE 3
#define HELLO_SIZE 28
#define HELLO_SLOT_OFFSET 11
#define PROOF_SIZE 32
#define FINGERPRINT_SIZE 32
#define NO_SLOT 255
#define CODE_BAD_KEY 1
#define CODE_NOT_ACTIVE 3
#define CODE_NO_LEADER 4
/* Largest request: G with sixteen keys of 128 bytes. */
#define REQUEST_SIZE_MAX (HEAD_SIZE + 2081)

typedef struct reply {
    char op;
    /* 0 for L, which is not an answer. */
    uint64_t request_id;
    /* For A and S, else 0. */
    uint64_t token;
    /* The slot of M and L (NO_SLOT if none), the error code of E, else 0. */
    uint8_t detail;
} reply;

/* The identity that a server must have. */
typedef struct identity {
    /* The number of slots, 0 for a single server. */
    unsigned voter_count;
    uint8_t fingerprint[FINGERPRINT_SIZE];
} identity;

/* Writes two lowercase hexadecimal digits for each byte, without a terminating zero. */
void hex_encode(char *text, const uint8_t *bytes, size_t size);
/* The fingerprint of single mode. */
void protocol_single_fingerprint(uint8_t fingerprint[FINGERPRINT_SIZE]);
/* Checks the server's identity and computes the proof. Returns 0 if the server is another one. */
int protocol_prove(const uint8_t hello[HELLO_SIZE], const identity *identity, const uint8_t *token, size_t token_size,
                   uint8_t proof[PROOF_SIZE]);
/* Says why protocol_prove refused a hello. The string is static. */
const char *protocol_mismatch(const uint8_t hello[HELLO_SIZE], const identity *identity);
/* Sets *result to the key that names the connection of this hello in withdrawals. Returns 0 if out of memory. */
int protocol_withdrawal_key(const uint8_t hello[HELLO_SIZE], keys **result);

char protocol_acquire_kind(const keys *keys);
char protocol_release_kind(const keys *keys);
/* Encodes an A for one key or an S for a set. Returns the size. */
size_t protocol_acquire(uint8_t frame[REQUEST_SIZE_MAX], uint64_t request_id, uint8_t wait_seconds,
                        uint8_t lease_seconds, const keys *keys);
/* Encodes an R for one key or a G for a set. Returns the size. */
size_t protocol_release(uint8_t frame[REQUEST_SIZE_MAX], uint64_t request_id, uint64_t token, const keys *keys);
/* Encodes the restart of a lease: a G with a marker and the first key. Returns the size. */
size_t protocol_restart(uint8_t frame[REQUEST_SIZE_MAX], uint64_t request_id, uint64_t token, const keys *keys);
/* Encodes the note for the acquire with the next id. Both times are in microseconds. Returns the size. */
size_t protocol_note(uint8_t frame[REQUEST_SIZE_MAX], uint64_t request_id, uint64_t first, uint64_t now);
/* Encodes the client's name: an R with the token 1, whose key is a line feed and the name. Returns the size. */
size_t protocol_client_name(uint8_t frame[REQUEST_SIZE_MAX], uint64_t request_id, const char *name, size_t size);

/*
 * Decodes the reply at the start. Returns its size, 0 if it is incomplete, -1 if it is invalid. `voter_count` is the
 * number of slots, 0 in single mode.
 */
int protocol_decode(const uint8_t *bytes, size_t size, unsigned voter_count, reply *reply);
/* Whether the reply may answer a request of that kind. */
int reply_answers(const reply *reply, char kind);
/* Whether the server could not decide the request, or does not know what became of it. */
int reply_is_undecided(const reply *reply);
int reply_grants(const reply *reply);
/* Whether the server did nothing because it is not the leader. */
int reply_is_not_leader(const reply *reply);

#endif
