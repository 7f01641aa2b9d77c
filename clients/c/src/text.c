#include "text.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

#define WHITE_SPACE " \t\n\f\r"
#define UTF8_BOM "\xef\xbb\xbf"

char *text_trim(char *text) {
    if (strncmp(text, UTF8_BOM, strlen(UTF8_BOM)) == 0) {
        text += strlen(UTF8_BOM);
    }
    text += strspn(text, WHITE_SPACE);
    size_t size = strlen(text);
    while (size > 0 && strchr(WHITE_SPACE, text[size - 1]) != NULL) {
        text[--size] = 0;
    }
    return text;
}

char *text_take(char **rest, char separator) {
    char *part = *rest;
    *rest = strchr(part, separator);
    if (*rest != NULL) {
        *(*rest)++ = 0;
    }
    return part;
}

void text_free_secret(void *text, size_t size) {
    if (text != NULL) {
        OPENSSL_cleanse(text, size);
        free(text);
    }
}
