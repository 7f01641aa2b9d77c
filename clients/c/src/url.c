#include "url.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "keys.h"
#include "pasted.h"
#include "text.h"

#define PLAIN_SCHEME "ticketing://"
#define TLS_SCHEME "ticketings://"
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum { FINGERPRINT, TOKEN_FILE, CA, SERVER_NAME, PARAMETER_COUNT };
static const char *const PARAMETERS[PARAMETER_COUNT] = {"fingerprint", "token_file", "ca", "server_name"};

static ticketing_status fail(ticketing_options *url, const char *problem) {
    return options_fail(url, TICKETING_ERROR_INVALID_INPUT, "%s", problem);
}

/* Replaces each %XX by its byte, in place. */
static ticketing_status decode(ticketing_options *url, const char *name, char *text) {
    size_t size = 0;
    for (const char *at = text; *at != 0; at++) {
        if (*at != '%') {
            text[size++] = *at;
        } else if (isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            const char digits[] = {at[1], at[2], 0};
            text[size++] = (char)strtol(digits, NULL, 16);
            at += 2;
        } else {
            return options_fail(url, TICKETING_ERROR_INVALID_INPUT,
                                "%s contains an invalid %% escape; write a literal %% as %%25", name);
        }
    }
    text[size] = 0;

    for (size_t index = 0; index < size;) {
        size_t length = keys_utf8_sequence((const uint8_t *)text + index, size - index);
        if (length == 0 || text[index] == 0) {
            return options_fail(url, TICKETING_ERROR_INVALID_INPUT,
                                "%s must be UTF-8 with no NUL bytes; check its percent-encoding", name);
        }
        index += length;
    }
    return TICKETING_OK;
}

static ticketing_status read_token(ticketing_options *url, char *token) {
    if (token[0] == 0) {
        return fail(url, "the token before the @ is empty; add the token, or remove the @");
    }
    ticketing_status status = decode(url, "the token", token);
    return status == TICKETING_OK ? ticketing_options_set_token(url, token, strlen(token)) : status;
}

static int has_ipv6_in_brackets(char *host) {
    struct in6_addr address;
    char *end = strchr(host, ']');
    if (end == NULL) {
        return 0;
    }
    *end = 0;
    int is_valid = inet_pton(AF_INET6, host + 1, &address) == 1;
    *end = ']';
    return is_valid && (end[1] == 0 || end[1] == ':');
}

static ticketing_status read_host(ticketing_options *url, char *host) {
    if (host[0] == '[' ? !has_ipv6_in_brackets(host) : strchr(host, ':') != strrchr(host, ':')) {
        return fail(url, "a host is invalid; put IPv6 addresses (and only those) in brackets: [::1]:5225");
    }
    size_t name_size = strcspn(host, ":");
    if (host[0] != '[' && (name_size == 0 || strspn(host, HOST_CHARACTERS) != name_size)) {
        return fail(url, "a host is missing or invalid; expected an IP address, or a name made of letters, digits, "
                         "'.', '-' and '_'");
    }

    if (url->endpoint_count == SLOT_COUNT_MAX) {
        return fail(url, "it has too many hosts; expected 1 for a single server, or 3 or 5 for a cluster");
    }

    ticketing_status status = ticketing_options_add_address(url, host);
    return status == TICKETING_ERROR_INVALID_INPUT
               ? fail(url, "a port is invalid; expected a number from 1 to 65535, or omit it to use 5225")
               : status;
}

static ticketing_status read_authority(ticketing_options *url, char *rest) {
    ticketing_status status = TICKETING_OK;
    char *token_end = strrchr(rest, '@');
    if (token_end != NULL) {
        *token_end = 0;
        status = read_token(url, rest);
        rest = token_end + 1;
    }

    if (status == TICKETING_OK && strchr(rest, ';') != NULL) {
        return fail(url, "it contains a semicolon between hosts; separate them with commas");
    }
    while (status == TICKETING_OK && rest != NULL) {
        status = read_host(url, pasted_trim(text_take(&rest, ',')));
    }

    if (status == TICKETING_OK && url->endpoint_count % 2 == 0) {
        return options_fail(url, TICKETING_ERROR_INVALID_INPUT,
                            "it has %zu hosts; expected 1 for a single server, or 3 or 5 for a cluster",
                            url->endpoint_count);
    }
    return status;
}

static ticketing_status read_parameter(ticketing_options *url, char *value, const char **values) {
    const char *name = text_take(&value, '=');
    size_t index = 0;
    while (index < PARAMETER_COUNT && strcmp(name, PARAMETERS[index]) != 0) {
        index++;
    }
    if (index == PARAMETER_COUNT) {
        return fail(url, "unknown parameter; expected fingerprint, token_file, ca or server_name. A token goes "
                         "before @, with any ? escaped as %3F");
    }

    if (values[index] != NULL) {
        return options_fail(url, TICKETING_ERROR_INVALID_INPUT, "%s appears twice; remove one", name);
    }
    if (value == NULL || value[0] == 0) {
        return options_fail(url, TICKETING_ERROR_INVALID_INPUT, "%s is empty; set a value, or remove it", name);
    }

    ticketing_status status = decode(url, name, value);
    values[index] = index == FINGERPRINT || index == SERVER_NAME ? pasted_clean(value) : value;
    return status;
}

static ticketing_status read_query(ticketing_options *url, char *rest) {
    const char *values[PARAMETER_COUNT] = {NULL};
    while (rest != NULL) {
        ticketing_status status = read_parameter(url, text_take(&rest, '&'), values);
        if (status != TICKETING_OK) {
            return status;
        }
    }

    if (url->tls == TLS_OFF && (values[CA] != NULL || values[SERVER_NAME] != NULL)) {
        return fail(url, "ca and server_name need TLS; start the URL with " TLS_SCHEME);
    }
    if (url->token != NULL && values[TOKEN_FILE] != NULL) {
        return fail(url, "it contains both a token and token_file; remove one of them");
    }
    if (values[SERVER_NAME] != NULL && (values[SERVER_NAME][0] == 0 || pasted_has_blank(values[SERVER_NAME]))) {
        return fail(url, "server_name must be a host name or IP address");
    }
    if (values[FINGERPRINT] != NULL && ticketing_options_set_fingerprint(url, values[FINGERPRINT]) != TICKETING_OK) {
        return fail(url, "fingerprint must be 64 hexadecimal digits, as printed by the server");
    }

    int is_whole =
        (values[TOKEN_FILE] == NULL || options_set_token_file(url, values[TOKEN_FILE]) == TICKETING_OK) &&
        (values[CA] == NULL || ticketing_options_set_tls_ca_file(url, values[CA]) == TICKETING_OK) &&
        (values[SERVER_NAME] == NULL || ticketing_options_set_server_name(url, values[SERVER_NAME]) == TICKETING_OK);
    return is_whole ? TICKETING_OK : TICKETING_ERROR_RESOURCES;
}

static int needs_escape(const char *text) {
    for (const uint8_t *at = (const uint8_t *)text; *at != 0; at++) {
        int is_c1_control = at[0] == 0xc2 && at[1] >= 0x80 && at[1] < 0xa0;
        if (*at <= ' ' || *at == '#' || *at == 0x7f || is_c1_control) {
            return 1;
        }
    }
    return 0;
}

static ticketing_status parse(ticketing_options *url, char *rest) {
    int has_tls = strncasecmp(rest, TLS_SCHEME, strlen(TLS_SCHEME)) == 0;
    if (!has_tls && strncasecmp(rest, PLAIN_SCHEME, strlen(PLAIN_SCHEME)) != 0) {
        return fail(url, "it must begin with " PLAIN_SCHEME ", or with " TLS_SCHEME " for TLS");
    }
    if (needs_escape(rest)) {
        return fail(url, "it contains a #, a space or a control character; escape # as %23, a space as %20, and so on");
    }

    url->tls = has_tls ? TLS_SYSTEM_ROOTS : TLS_OFF;
    rest += strlen(has_tls ? TLS_SCHEME : PLAIN_SCHEME);
    char *path = text_take(&rest, '?');
    char *authority = text_take(&path, '/');
    if (path != NULL && path[0] != 0) {
        return fail(url, "it contains a path; remove it, or escape any / in the token as %2F");
    }

    ticketing_status status = read_authority(url, authority);
    return status == TICKETING_OK && rest != NULL && rest[0] != 0 ? read_query(url, rest) : status;
}

/* Cleans and parses a URL. An error also names the first blank or curly quote, which the user may have overlooked. */
static ticketing_status parse_pasted(ticketing_options *url, char *text) {
    text = pasted_clean(text);
    unsigned oddity = pasted_first_oddity(text);
    ticketing_status status = parse(url, text);
    if (status == TICKETING_ERROR_INVALID_INPUT && oddity != 0) {
        size_t used = strlen(url->error);
        snprintf(url->error + used, sizeof url->error - used,
                 "; it has the character U+%04X, which may come from pasting: remove it", oddity);
    }
    return status;
}

ticketing_status url_check_size(ticketing_options *options, const char *text, const char *name) {
    if (strlen(text) <= SETTING_SIZE_BYTES_MAX) {
        return TICKETING_OK;
    }
    return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                        "%s: it is longer than %zu bytes; check where its value comes from", name,
                        SETTING_SIZE_BYTES_MAX);
}

ticketing_status url_set(ticketing_options *options, const char *url, const char *name) {
    if (url == NULL) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "%s is NULL; pass a URL such as %s127.0.0.1", name,
                            PLAIN_SCHEME);
    }
    if (url_check_size(options, url, name) != TICKETING_OK) {
        return TICKETING_ERROR_INVALID_INPUT;
    }

    char *text = strdup(url);
    ticketing_options *parsed = ticketing_options_new();
    int has_memory = text != NULL && parsed != NULL;
    ticketing_status status = has_memory ? parse_pasted(parsed, text) : TICKETING_ERROR_RESOURCES;
    if (status == TICKETING_ERROR_RESOURCES) {
        options_no_memory(options);
    } else if (status != TICKETING_OK) {
        options_fail(options, status, "%s: %s", name, parsed->error);
    } else {
        ticketing_options *former = options->url;
        options->url = parsed;
        parsed = former;
    }

    ticketing_options_free(parsed);
    text_free_secret(text, strlen(url));
    return status;
}

ticketing_status ticketing_options_set_url(ticketing_options *options, const char *url) {
    return url_set(options, url, "the URL");
}
