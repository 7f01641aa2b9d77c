/* Reads the client token from a file, tolerating comments, quotes, byte order marks and UTF-16. */
#ifndef TICKETING_TOKEN_FILE_H
#define TICKETING_TOKEN_FILE_H

#include "options.h"

/* Sets the token from the options' token file. */
ticketing_status token_file_load(ticketing_options *options);

#endif
