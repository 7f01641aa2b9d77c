/* Merges a URL's settings with options that were set separately, and detects conflicts between them. */
#ifndef TICKETING_MERGE_H
#define TICKETING_MERGE_H

#include "options.h"

/* The name to use for each setting in error messages. */
typedef struct setting_names {
    const char *url;
    const char *addresses;
    const char *fingerprint;
    const char *token;
    const char *token_file;
    const char *tls;
    const char *tls_ca;
    const char *server_name;
} setting_names;

/* Fails if a setting contradicts the options' URL. */
ticketing_status merge_check(ticketing_options *options, const setting_names *names);
/*
 * Merges the options with their URL's settings, validates the result, and stores a new copy in *merged. No files are
 * read. On failure, the error message is left in `options`.
 */
ticketing_status merge_options(ticketing_options *options, ticketing_options **merged);

#endif
