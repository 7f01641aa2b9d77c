/* Strips the quotes and blanks that pasting leaves around a value. See "URL and environment" in BEHAVIOUR.md. */
#ifndef TICKETING_PASTED_H
#define TICKETING_PASTED_H

#include <stdint.h>

/* Trims blanks (white space, control and invisible characters) from both ends, in place. Returns the new start. */
char *pasted_trim(char *text);
/* Like pasted_trim, but also removes one pair of surrounding quotes, and trims the text inside them. */
char *pasted_clean(char *text);
int pasted_has_blank(const char *text);
/* Returns the code point of the first blank or curly quote, 0 if there is none. */
uint32_t pasted_first_oddity(const char *text);

#endif
