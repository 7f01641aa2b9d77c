/* Checks keys and key sets by the server's rules, before anything is sent. */
#ifndef TICKETING_KEYS_H
#define TICKETING_KEYS_H

#include "ticketing/ticketing.h"

/* A valid key or key set, in ascending byte order without duplicates. Immutable and reference-counted. */
typedef struct keys {
    unsigned references;
    size_t count;
    struct {
        uint8_t size;
        uint16_t offset;
    } key[16];
    /* Each key is zero-terminated, so that callers can print it. */
    uint8_t bytes[];
} keys;

/* Returns the length of the UTF-8 sequence at `at`, 0 if it is invalid. */
size_t keys_utf8_sequence(const uint8_t *at, size_t left);
/* Returns 0 if the key is invalid. */
int key_is_valid(const void *bytes, size_t size);
/* Returns why a key or set is invalid, NULL if it is valid. The string is static. */
const char *keys_problem(const ticketing_key *list, size_t count);
/* Sets *result, or returns INVALID_INPUT or RESOURCES. */
ticketing_status keys_new(const ticketing_key *list, size_t count, keys **result);
/* Returns a key, which is valid as long as the set. */
ticketing_key keys_get(const keys *keys, size_t index);
keys *keys_retain(keys *keys);
void keys_release(keys *keys);

#endif
