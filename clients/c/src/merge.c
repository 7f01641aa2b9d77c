#include "merge.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const setting_names SETTERS = {
    .url = "the URL",
    .addresses = "the addresses",
    .fingerprint = "the fingerprint",
    .token = "the token",
    .token_file = "the token file",
    .tls = "the TLS mode",
    .tls_ca = "the CA file",
    .server_name = "the TLS server name",
};

static size_t count_of(const ticketing_options *options, const endpoint *wanted) {
    size_t count = 0;
    for (size_t index = 0; index < options->endpoint_count; index++) {
        const endpoint *one = &options->endpoints[index];
        count +=
            strcasecmp(one->host, wanted->host) == 0 && strtol(one->port, NULL, 10) == strtol(wanted->port, NULL, 10);
    }
    return count;
}

static int has_same_addresses(const ticketing_options *url, const ticketing_options *beside) {
    for (size_t index = 0; index < url->endpoint_count; index++) {
        if (count_of(url, &url->endpoints[index]) != count_of(beside, &url->endpoints[index])) {
            return 0;
        }
    }
    return url->endpoint_count == beside->endpoint_count;
}

/* Whether both strings are non-NULL and differ. */
static int differ(const char *ours, const char *theirs) {
    return ours != NULL && theirs != NULL && strcmp(ours, theirs) != 0;
}

static int has_same_token(const ticketing_options *url, const ticketing_options *beside) {
    return url->token_size == beside->token_size && memcmp(url->token, beside->token, url->token_size) == 0;
}

/* Returns the name of a setting that contradicts the URL, otherwise NULL. */
static const char *contradiction(const ticketing_options *url, const ticketing_options *beside,
                                 const setting_names *names) {
    if (beside->endpoint_count > 0 && !has_same_addresses(url, beside)) {
        return names->addresses;
    }
    if (url->is_cluster && beside->is_cluster && memcmp(url->fingerprint, beside->fingerprint, FINGERPRINT_SIZE) != 0) {
        return names->fingerprint;
    }

    if (beside->token != NULL && (url->token_file != NULL || (url->token != NULL && !has_same_token(url, beside)))) {
        return names->token;
    }
    if (beside->token_file != NULL && (url->token != NULL || differ(url->token_file, beside->token_file))) {
        return names->token_file;
    }

    if (beside->tls == TLS_CA_FILE) {
        if (url->tls == TLS_OFF || differ(url->ca_file, beside->ca_file)) {
            return names->tls_ca;
        }
    } else if ((beside->tls != TLS_OFF || beside->is_tls_declined) && beside->tls != url->tls) {
        return names->tls;
    }
    if (beside->server_name != NULL && (url->tls == TLS_OFF || differ(url->server_name, beside->server_name))) {
        return names->server_name;
    }
    return NULL;
}

ticketing_status merge_check(ticketing_options *options, const setting_names *names) {
    const char *name = options->url == NULL ? NULL : contradiction(options->url, options, names);
    if (name == NULL) {
        return TICKETING_OK;
    }
    return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "%s and %s contradict each other; remove one of them",
                        names->url, name);
}

/* Merges the URL's settings with the other options. The result borrows their pointers, so don't free it. */
static ticketing_options completed(const ticketing_options *url, const ticketing_options *beside) {
    ticketing_options both = *beside;
    memcpy(both.endpoints, url->endpoints, sizeof both.endpoints);
    both.endpoint_count = url->endpoint_count;
    if (url->is_cluster) {
        both.is_cluster = 1;
        memcpy(both.fingerprint, url->fingerprint, sizeof both.fingerprint);
    }

    if (url->token != NULL || url->token_file != NULL) {
        both.token = url->token;
        both.token_size = url->token_size;
        both.token_file = url->token_file;
    }

    if (beside->tls == TLS_OFF) {
        both.tls = url->tls;
        both.ca_file = url->ca_file;
    }
    if (url->server_name != NULL) {
        both.server_name = url->server_name;
    }
    return both;
}

ticketing_status merge_options(ticketing_options *options, ticketing_options **merged) {
    ticketing_status status = merge_check(options, &SETTERS);
    if (status != TICKETING_OK) {
        return status;
    }

    ticketing_options view = options->url == NULL ? *options : completed(options->url, options);
    status = options_check(&view);
    if (status != TICKETING_OK) {
        return options_fail(options, status, "%s", view.error);
    }

    *merged = options_copy(&view);
    return *merged == NULL ? options_no_memory(options) : TICKETING_OK;
}
