/* Text as people type and save it. */
#ifndef TICKETING_TEXT_H
#define TICKETING_TEXT_H

#include <stddef.h>

/* Removes a byte order mark and outer white space, in place. Returns the new beginning. */
char *text_trim(char *text);
/* The same, and one pair of quotes. */
char *text_bare(char *text);
/* Returns the text up to the first `separator`, and moves *rest behind that, or to NULL if there is none. */
char *text_take(char **rest, char separator);
/* Overwrites a text of this size that may hold a token, and frees it. NULL is allowed. */
void text_free_secret(void *text, size_t size);

#endif
