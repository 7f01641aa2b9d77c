/* Reads ticketing://[TOKEN@]HOST[:PORT][,...][?...]. */
#ifndef TICKETING_URL_H
#define TICKETING_URL_H

#include "options.h"

/*
 * Gives the options a URL. A message calls it `name`, and quotes nothing of it, because a token may stand in the wrong
 * place.
 */
ticketing_status url_set(ticketing_options *options, const char *url, const char *name);

/* Refuses a URL or a variable that is not worth parsing. */
ticketing_status url_check_size(ticketing_options *options, const char *text, const char *name);

#endif
