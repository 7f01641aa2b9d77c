/* Reads the token from a file, in the forms in which people save one. */
#ifndef TICKETING_TOKEN_FILE_H
#define TICKETING_TOKEN_FILE_H

#include "options.h"

/* Sets the token from the options' token file. */
ticketing_status token_file_load(ticketing_options *options);

#endif
