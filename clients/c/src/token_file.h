/* Reads the client token from a UTF-8 file, tolerating comments, quotes and byte order marks. */
#ifndef TICKETING_TOKEN_FILE_H
#define TICKETING_TOKEN_FILE_H

#include "options.h"

/* Sets the token from the options' token file. */
ticketing_status token_file_load(ticketing_options *options);

#endif
