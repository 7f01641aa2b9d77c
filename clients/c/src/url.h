/* Reads ticketing://[TOKEN@]HOST[:PORT][,...][?...]. */
#ifndef TICKETING_URL_H
#define TICKETING_URL_H

#include "options.h"

/*
 * Parses a URL and stores it in the options. Error messages refer to the URL as `name` and don't quote it, because any
 * part of it could be a misplaced token.
 */
ticketing_status url_set(ticketing_options *options, const char *url, const char *name);

/* Fails if a URL or environment variable is too long to be valid. */
ticketing_status url_check_size(ticketing_options *options, const char *text, const char *name);

#endif
