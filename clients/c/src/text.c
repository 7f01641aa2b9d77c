#include "text.h"

#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>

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
