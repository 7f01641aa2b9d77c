#include "shown_path.h"

#include <string.h>
#include <unistd.h>

#include "keys.h"

#define CHARACTER_SIZE_BYTES_MAX 4
/* Unicode's white space. */
#define SPACES                                                                                                         \
    u8" \t\n\v\f\r\u0085\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a"                \
    u8"\u2028\u2029\u202f\u205f\u3000"

/* The start of PEM text, both plain and at each of the three offsets that it can have in Base64. */
static const char *const PEM_MARKS[] = {"-----BEGIN", "LS0tLS1CRUdJT", "0tLS0tQkVHSU", "tLS0tLUJFR0lO"};

/* Skips the characters at the start of `text` that occur in `set`. Both strings are UTF-8. */
static const char *skip_any(const char *text, const void *set) {
    while (*text != 0) {
        size_t size = keys_utf8_sequence((const uint8_t *)text, strnlen(text, CHARACTER_SIZE_BYTES_MAX));
        if (size == 0 || memmem(set, strlen(set), text, size) == NULL) {
            break;
        }
        text += size;
    }
    return text;
}

/* Whether `text` begins with `mark`. Skips white space within the match, because Base64 is often line-wrapped. */
static int begins_with_mark(const char *text, const char *mark) {
    while (*mark != 0 && *text == *mark) {
        text = skip_any(text + 1, SPACES);
        mark++;
    }
    return *mark == 0;
}

static int has_pem(const char *text) {
    for (const char *at = text; *at != 0; at++) {
        for (size_t index = 0; index < sizeof PEM_MARKS / sizeof *PEM_MARKS; index++) {
            if (begins_with_mark(at, PEM_MARKS[index])) {
                return 1;
            }
        }
    }
    return 0;
}

const char *shown_path(const char *path) {
    int is_hidden = has_pem(path) && access(path, F_OK) != 0;
    return is_hidden ? "(hidden: looks like PEM text, but a path is expected)" : path;
}
