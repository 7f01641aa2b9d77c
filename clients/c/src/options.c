#include "options.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "text.h"

#define PORT_DIGIT_COUNT_MAX 5
#define PORT_MAX 65535
#define WHITE_SPACE " \t\n\v\f\r"

ticketing_options *ticketing_options_new(void) {
    ticketing_options *options = calloc(1, sizeof *options);
    if (options != NULL) {
        options->pending_max = PENDING_COUNT_DEFAULT;
    }
    return options;
}

void ticketing_options_free(ticketing_options *options) {
    if (options == NULL) {
        return;
    }
    for (size_t index = 0; index < options->endpoint_count; index++) {
        free(options->endpoints[index].address);
        free(options->endpoints[index].host);
    }
    text_free_secret(options->token, options->token_size);
    ticketing_options_free(options->url);
    free(options->token_file);
    free(options->ca_file);
    free(options->server_name);
    free(options);
}

const char *ticketing_options_error(const ticketing_options *options) { return options->error; }

ticketing_status options_fail(ticketing_options *options, ticketing_status status, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(options->error, sizeof options->error, format, arguments);
    va_end(arguments);
    return status;
}

ticketing_status options_no_memory(ticketing_options *options) {
    return options_fail(options, TICKETING_ERROR_RESOURCES, "no memory is available; free some and try again");
}

static char *copy_text(const char *text, size_t size) {
    char *copy = malloc(size + 1);
    if (copy != NULL) {
        memcpy(copy, text, size);
        copy[size] = 0;
    }
    return copy;
}

/* Replaces a string. Returns 0 if out of memory. */
static int set_text(char **place, const char *text) {
    char *copy = copy_text(text, strlen(text));
    if (copy == NULL) {
        return 0;
    }
    free(*place);
    *place = copy;
    return 1;
}

/* Returns where the text begins without its outer white space, and sets its size. */
static const char *trim(const char *text, size_t *size) {
    text += strspn(text, WHITE_SPACE);
    *size = strlen(text);
    while (*size > 0 && strchr(WHITE_SPACE, text[*size - 1]) != NULL) {
        --*size;
    }
    return text;
}

/* Copies an address without its outer white space, and adds the port if it has none. Returns NULL if out of memory. */
static char *complete_address(const char *given) {
    size_t size;
    const char *text = trim(given, &size);
    int has_port = memchr(text, ':', size) != NULL && text[size - 1] != ']';
    char *address = malloc(size + sizeof ":" PORT_DEFAULT);
    if (address != NULL) {
        memcpy(address, text, size);
        snprintf(address + size, sizeof ":" PORT_DEFAULT, "%s", has_port ? "" : ":" PORT_DEFAULT);
    }
    return address;
}

static int port_is_valid(const char *port) {
    size_t digits = strlen(port);
    if (digits < 1 || digits > PORT_DIGIT_COUNT_MAX || strspn(port, "0123456789") != digits) {
        return 0;
    }
    long value = strtol(port, NULL, 10);
    return value >= 1 && value <= PORT_MAX;
}

/* Splits an address into host and port. Returns 0 if it is invalid. */
static int split_address(const char *address, const char **host, size_t *host_size, const char **port) {
    const char *colon = strrchr(address, ':');
    if (colon == NULL || !port_is_valid(colon + 1)) {
        return 0;
    }
    *port = colon + 1;
    *host = address;
    *host_size = (size_t)(colon - address);
    if (address[0] == '[') {
        struct in6_addr six;
        char text[INET6_ADDRSTRLEN];
        if (*host_size < 3 || address[*host_size - 1] != ']' || *host_size - 2 >= sizeof text) {
            return 0;
        }
        *host += 1;
        *host_size -= 2;
        memcpy(text, *host, *host_size);
        text[*host_size] = 0;
        return inet_pton(AF_INET6, text, &six) == 1;
    }
    return *host_size > 0 && strcspn(address, ":[]" WHITE_SPACE) == *host_size;
}

/* Takes ownership of the address if the result is OK. */
static ticketing_status add_endpoint(ticketing_options *options, char *address, const char *given) {
    const char *host;
    const char *port;
    size_t host_size;
    if (!split_address(address, &host, &host_size, &port)) {
        return options_fail(
            options, TICKETING_ERROR_INVALID_INPUT,
            "address \"%s\" is invalid; expected host:port, with an IPv6 address in brackets: [ipv6]:port", given);
    }
    if (options->endpoint_count == SLOT_COUNT_MAX) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                            "address \"%s\" is one too many; a cluster has 3 or 5", given);
    }
    endpoint *added = &options->endpoints[options->endpoint_count];
    added->host = copy_text(host, host_size);
    if (added->host == NULL) {
        return options_no_memory(options);
    }
    added->address = address;
    snprintf(added->port, sizeof added->port, "%s", port);
    options->endpoint_count++;
    return TICKETING_OK;
}

ticketing_status ticketing_options_add_address(ticketing_options *options, const char *address) {
    if (strstr(address, "://") != NULL || strchr(address, '@') != NULL) {
        /* The text is not quoted, because it may have a token. */
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                            "an address must be host:port, not a URL, and contain no @; "
                            "for a URL, use ticketing_options_set_url, Options::from_url (C++) or TICKETING_URL");
    }
    if (strchr(address, ';') != NULL) {
        return options_fail(
            options, TICKETING_ERROR_INVALID_INPUT,
            "address \"%s\" contains a semicolon; add each address separately, or use commas in a variable", address);
    }
    char *complete = complete_address(address);
    ticketing_status status = complete == NULL ? options_no_memory(options) : add_endpoint(options, complete, address);
    if (status != TICKETING_OK) {
        free(complete);
    }
    return status;
}

static int hex_digit(char digit) {
    if (digit >= '0' && digit <= '9') {
        return digit - '0';
    }
    if (digit >= 'a' && digit <= 'f') {
        return digit - 'a' + 10;
    }
    return digit >= 'A' && digit <= 'F' ? digit - 'A' + 10 : -1;
}

ticketing_status ticketing_options_set_fingerprint(ticketing_options *options, const char *fingerprint) {
    uint8_t bytes[FINGERPRINT_SIZE];
    size_t size;
    const char *digits = trim(fingerprint, &size);
    int is_valid = size == 2 * FINGERPRINT_SIZE;
    for (size_t index = 0; is_valid && index < FINGERPRINT_SIZE; index++) {
        int high = hex_digit(digits[2 * index]);
        int low = hex_digit(digits[2 * index + 1]);
        is_valid = high >= 0 && low >= 0;
        bytes[index] = (uint8_t)(high * 16 + low);
    }
    if (!is_valid) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                            "fingerprint \"%s\": it must be 64 hexadecimal digits, as printed by the server",
                            strstr(fingerprint, "://") == NULL ? fingerprint : "(a URL)");
    }
    memcpy(options->fingerprint, bytes, sizeof bytes);
    options->is_cluster = 1;
    return TICKETING_OK;
}

static ticketing_status set_token(ticketing_options *options, const void *token, size_t size) {
    if (size < TOKEN_SIZE_BYTES_MIN || size > TOKEN_SIZE_BYTES_MAX) {
        return options_fail(
            options, TICKETING_ERROR_INVALID_INPUT,
            "token: the token has %zu bytes; use the server's client token, which must be %u to %u bytes", size,
            TOKEN_SIZE_BYTES_MIN, TOKEN_SIZE_BYTES_MAX);
    }
    uint8_t *copy = malloc(size);
    if (copy == NULL) {
        return options_no_memory(options);
    }
    memcpy(copy, token, size);
    text_free_secret(options->token, options->token_size);
    options->token = copy;
    options->token_size = size;
    free(options->token_file);
    options->token_file = NULL;
    return TICKETING_OK;
}

ticketing_status options_set_token_file(ticketing_options *options, const char *path) {
    if (!set_text(&options->token_file, path)) {
        return options_no_memory(options);
    }
    text_free_secret(options->token, options->token_size);
    options->token = NULL;
    options->token_size = 0;
    return TICKETING_OK;
}

ticketing_status ticketing_options_set_token(ticketing_options *options, const void *token, size_t size) {
    const char *bytes = token;
    /* One line end, as a file or a secret adds it: LF, CR or both. */
    if (size > 0 && bytes[size - 1] == '\n') {
        size--;
    }
    if (size > 0 && bytes[size - 1] == '\r') {
        size--;
    }
    return set_token(options, token, size);
}

ticketing_status ticketing_options_set_tls_system_roots(ticketing_options *options) {
    options->tls = TLS_SYSTEM_ROOTS;
    return TICKETING_OK;
}

ticketing_status ticketing_options_set_tls_ca_file(ticketing_options *options, const char *path) {
    if (!set_text(&options->ca_file, path)) {
        return options_no_memory(options);
    }
    options->tls = TLS_CA_FILE;
    return TICKETING_OK;
}

ticketing_status ticketing_options_set_tls_insecure(ticketing_options *options) {
    options->tls = TLS_INSECURE;
    return TICKETING_OK;
}

ticketing_status ticketing_options_set_server_name(ticketing_options *options, const char *name) {
    return set_text(&options->server_name, name) ? TICKETING_OK : options_no_memory(options);
}

ticketing_status ticketing_options_set_pending_max(ticketing_options *options, unsigned count) {
    if (count < 1 || count > PENDING_COUNT_MAX) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "pending limit %u: it must be 1 to %d", count,
                            PENDING_COUNT_MAX);
    }
    options->pending_max = count;
    return TICKETING_OK;
}

void ticketing_options_set_listener(ticketing_options *options, ticketing_listener listener, void *context) {
    options->listener = listener;
    options->listener_context = context;
}

static int is_loopback(const char *host) {
    struct in_addr four;
    struct in6_addr six;
    if (inet_pton(AF_INET, host, &four) == 1) {
        return ntohl(four.s_addr) >> 24 == 127;
    }
    if (inet_pton(AF_INET6, host, &six) == 1) {
        return IN6_IS_ADDR_LOOPBACK(&six);
    }
    return strcmp(host, "localhost") == 0;
}

ticketing_status options_check(ticketing_options *options) {
    size_t count = options->endpoint_count;
    int is_right_count = options->is_cluster ? count == 3 || count == 5 : count == 1;
    if (!is_right_count) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                            "%zu addresses and %s fingerprint: expected 1 address and no fingerprint for a single "
                            "server, or 3 or 5 addresses and a fingerprint for a cluster",
                            count, options->is_cluster ? "a" : "no");
    }
    for (size_t index = 0; options->token == NULL && options->token_file == NULL && index < count; index++) {
        if (!is_loopback(options->endpoints[index].host)) {
            /* The host of a URL may be a token that lacks its @. */
            return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                                "address %s cannot be used without a token: set the server's client token; only "
                                "loopback addresses work without one",
                                options->url == NULL ? options->endpoints[index].host : "in the URL");
        }
    }
    if (options->server_name != NULL && options->tls == TLS_OFF) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                            "TLS server name \"%s\" is set without TLS; enable TLS, or remove the name",
                            options->server_name);
    }
    return TICKETING_OK;
}

ticketing_options *options_copy(const ticketing_options *options) {
    ticketing_options *copy = ticketing_options_new();
    if (copy == NULL) {
        return NULL;
    }
    int is_whole = 1;
    for (size_t index = 0; is_whole && index < options->endpoint_count; index++) {
        is_whole = ticketing_options_add_address(copy, options->endpoints[index].address) == TICKETING_OK;
        copy->endpoints[index].is_default = options->endpoints[index].is_default;
    }
    copy->is_cluster = options->is_cluster;
    memcpy(copy->fingerprint, options->fingerprint, sizeof copy->fingerprint);
    copy->tls = options->tls;
    memcpy(copy->client_name, options->client_name, sizeof copy->client_name);
    copy->is_client_name_given = options->is_client_name_given;
    copy->pending_max = options->pending_max;
    copy->listener = options->listener;
    copy->listener_context = options->listener_context;
    if (options->token != NULL) {
        is_whole &= set_token(copy, options->token, options->token_size) == TICKETING_OK;
    }
    if (options->token_file != NULL) {
        is_whole &= set_text(&copy->token_file, options->token_file);
    }
    if (options->ca_file != NULL) {
        is_whole &= set_text(&copy->ca_file, options->ca_file);
    }
    if (options->server_name != NULL) {
        is_whole &= set_text(&copy->server_name, options->server_name);
    }
    if (!is_whole) {
        ticketing_options_free(copy);
        return NULL;
    }
    return copy;
}
