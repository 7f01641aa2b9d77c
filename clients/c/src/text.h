/* Helpers for splitting and wiping the strings in settings. */
#ifndef TICKETING_TEXT_H
#define TICKETING_TEXT_H

#include <stddef.h>

/*
 * Splits *rest in place at the first `separator`, and returns the first part. Sets *rest to the remainder, or to NULL
 * if there is no separator.
 */
char *text_take(char **rest, char separator);
/* Wipes `size` bytes of a buffer that may contain a token, and frees it. Does nothing if `text` is NULL. */
void text_free_secret(void *text, size_t size);

#endif
