/* The rules for settings beside a URL. */
#ifndef TICKETING_MERGE_H
#define TICKETING_MERGE_H

#include "options.h"

/* What messages call each setting. */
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
 * Sets *merged to new options, which have the settings of the URL too, and are checked. It reads no file. The message
 * of a failure is in `options`.
 */
ticketing_status merge_options(ticketing_options *options, ticketing_options **merged);

#endif
