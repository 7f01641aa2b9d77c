/* What pasting leaves around a URL or a value. BEHAVIOUR.md, "URL and environment". */
#ifndef TICKETING_PASTED_H
#define TICKETING_PASTED_H

#include <stdint.h>

/* Removes outer blanks, in place: white space, controls and characters without a shape. Returns the new beginning. */
char *pasted_trim(char *text);
/* The same, then one pair of quotes, and the blanks inside them. */
char *pasted_clean(char *text);
int pasted_has_blank(const char *text);
/* Returns the code point of the first blank or curly quote, 0 if there is none. */
uint32_t pasted_first_oddity(const char *text);

#endif
