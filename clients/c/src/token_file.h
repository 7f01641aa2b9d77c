/* Reads the client token from a UTF-8 file, tolerating comments, quotes and byte order marks. */
#ifndef TICKETING_TOKEN_FILE_H
#define TICKETING_TOKEN_FILE_H

#include "options.h"

/* Sets the token from the options' token file. */
ticketing_status token_file_load(ticketing_options *options);
/*
 * Returns the absolute path of a regular file, which the caller frees. Returns NULL for anything else, such as a pipe,
 * and on failure. Links are not resolved, because a rotation may point them at another file.
 */
char *token_file_path_to_reread(const char *path);
/* Returns new options with the file's token, or NULL if the file is no longer regular or has no valid token. */
ticketing_options *token_file_reread(const char *path);

#endif
