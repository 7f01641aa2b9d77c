#include "pasted.h"

#include <string.h>

#include "keys.h"

#define REPLACEMENT_CHARACTER 0xfffd
#define CURLY_QUOTE_FIRST 0x2018
#define CURLY_QUOTE_LAST 0x201f

/* The ranges of blank characters, each given by its first and last code point. */
static const uint32_t BLANKS[][2] = {
    {0x0001, 0x0020}, {0x007f, 0x00a0}, {0x00ad, 0x00ad}, {0x034f, 0x034f}, {0x061c, 0x061c},   {0x115f, 0x1160},
    {0x1680, 0x1680}, {0x180e, 0x180e}, {0x2000, 0x200f}, {0x2028, 0x202f}, {0x205f, 0x206f},   {0x3000, 0x3000},
    {0x3164, 0x3164}, {0xfeff, 0xfeff}, {0xffa0, 0xffa0}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f},
};
/* Pairs of opening and closing quotes, in UTF-8. Both quotes of a pair have the same length. */
static const char *const QUOTES[][2] = {
    {"\"", "\""}, {"'", "'"}, {"\xe2\x80\x9c", "\xe2\x80\x9d"}, {"\xe2\x80\x98", "\xe2\x80\x99"}};

/* Decodes the character at `text`, and returns its size in bytes. An invalid byte is read as U+FFFD, of size 1. */
static size_t read_character(const char *text, uint32_t *character) {
    const uint8_t *bytes = (const uint8_t *)text;
    size_t size = keys_utf8_sequence(bytes, strnlen(text, sizeof *character));
    if (size == 0) {
        *character = REPLACEMENT_CHARACTER;
        return 1;
    }

    *character = size == 1 ? bytes[0] : bytes[0] & (0x7fu >> size);
    for (size_t index = 1; index < size; index++) {
        *character = *character << 6 | (bytes[index] & 0x3fu);
    }
    return size;
}

static int is_blank(uint32_t character) {
    for (size_t index = 0; index < sizeof BLANKS / sizeof *BLANKS; index++) {
        if (character >= BLANKS[index][0] && character <= BLANKS[index][1]) {
            return 1;
        }
    }
    return 0;
}

static int is_odd(uint32_t character) {
    return is_blank(character) || (character >= CURLY_QUOTE_FIRST && character <= CURLY_QUOTE_LAST);
}

static uint32_t first(const char *text, int (*matches)(uint32_t character)) {
    while (*text != 0) {
        uint32_t character;
        text += read_character(text, &character);
        if (matches(character)) {
            return character;
        }
    }
    return 0;
}

char *pasted_trim(char *text) {
    char *begin = NULL;
    char *end = text;
    for (char *at = text; *at != 0;) {
        uint32_t character;
        char *next = at + read_character(at, &character);
        if (!is_blank(character)) {
            begin = begin == NULL ? at : begin;
            end = next;
        }
        at = next;
    }

    *end = 0;
    return begin == NULL ? end : begin;
}

char *pasted_clean(char *text) {
    text = pasted_trim(text);
    size_t size = strlen(text);
    for (size_t index = 0; index < sizeof QUOTES / sizeof *QUOTES; index++) {
        const char *const *pair = QUOTES[index];
        size_t width = strlen(pair[0]);
        if (size >= 2 * width && strncmp(text, pair[0], width) == 0 && strcmp(text + size - width, pair[1]) == 0) {
            text[size - width] = 0;
            return pasted_trim(text + width);
        }
    }
    return text;
}

int pasted_has_blank(const char *text) { return first(text, is_blank) != 0; }

uint32_t pasted_first_oddity(const char *text) { return first(text, is_odd); }
