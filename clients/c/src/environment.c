/* Reads connection settings from environment variables, and creates brokers from the environment or a URL. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "merge.h"
#include "pasted.h"
#include "text.h"
#include "url.h"

#define ADDRESS_DEFAULT "127.0.0.1"

static const setting_names VARIABLES = {
    .url = "TICKETING_URL",
    .addresses = "TICKETING_ADDRESSES",
    .fingerprint = "TICKETING_FINGERPRINT",
    .token = "TICKETING_TOKEN",
    .token_file = "TICKETING_TOKEN_FILE",
    .tls = "TICKETING_TLS",
    .tls_ca = "TICKETING_TLS_CA",
    .server_name = "TICKETING_TLS_SERVER_NAME",
};

/* Applies an environment variable's value to the options. It may modify `value` in place. */
typedef ticketing_status (*variable_reader)(ticketing_options *options, char *value);

static ticketing_status read_addresses(ticketing_options *options, char *value) {
    ticketing_status status = TICKETING_OK;
    for (char *rest = pasted_clean(value); status == TICKETING_OK && rest != NULL;) {
        status = ticketing_options_add_address(options, pasted_trim(text_take(&rest, ',')));
    }
    return status;
}

static ticketing_status read_fingerprint(ticketing_options *options, char *value) {
    if (ticketing_options_set_fingerprint(options, pasted_clean(value)) == TICKETING_OK) {
        return TICKETING_OK;
    }
    return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                        "it must be 64 hexadecimal digits, as printed by the server");
}

static ticketing_status read_token(ticketing_options *options, char *value) {
    return ticketing_options_set_token(options, value, strlen(value));
}

static ticketing_status read_token_file(ticketing_options *options, char *value) {
    return options_set_token_file(options, value);
}

static ticketing_status read_tls(ticketing_options *options, char *value) {
    const char *mode = pasted_clean(value);
    if (strcasecmp(mode, "system") == 0) {
        return ticketing_options_set_tls_system_roots(options);
    }
    if (strcasecmp(mode, "insecure") == 0) {
        return ticketing_options_set_tls_insecure(options);
    }
    if (strcasecmp(mode, "off") != 0) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "it must be off, system or insecure");
    }

    options->tls = TLS_OFF;
    options->is_tls_declined = 1;
    return TICKETING_OK;
}

static ticketing_status read_tls_ca(ticketing_options *options, char *value) {
    return ticketing_options_set_tls_ca_file(options, value);
}

static ticketing_status read_server_name(ticketing_options *options, char *value) {
    return ticketing_options_set_server_name(options, pasted_clean(value));
}

static ticketing_status read_variable(ticketing_options *options, const char *name, variable_reader read) {
    const char *value = getenv(name);
    if (value == NULL) {
        return TICKETING_OK;
    }

    if (url_check_size(options, value, name) != TICKETING_OK) {
        return TICKETING_ERROR_INVALID_INPUT;
    }
    if (value[0] == 0) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "%s: it is empty; set a value, or unset it", name);
    }
    if (read != read_token && strstr(value, "://") != NULL) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "%s: it is a URL; set %s instead", name,
                            VARIABLES.url);
    }

    char *copy = strdup(value);
    ticketing_status status = copy == NULL ? options_no_memory(options) : read(options, copy);
    text_free_secret(copy, strlen(value));

    if (status != TICKETING_OK) {
        char problem[sizeof options->error];
        memcpy(problem, options->error, sizeof problem);
        options_fail(options, status, "%s: %s", name, problem);
    }
    return status;
}

static ticketing_status read_variables(ticketing_options *options) {
    const struct {
        const char *name;
        variable_reader read;
        /* A variable that must not be set together with this one, or NULL. */
        const char *rival;
    } variables[] = {
        {VARIABLES.addresses, read_addresses, NULL},         {VARIABLES.fingerprint, read_fingerprint, NULL},
        {VARIABLES.token, read_token, VARIABLES.token_file}, {VARIABLES.token_file, read_token_file, NULL},
        {VARIABLES.tls, read_tls, VARIABLES.tls_ca},         {VARIABLES.tls_ca, read_tls_ca, NULL},
        {VARIABLES.server_name, read_server_name, NULL},
    };

    ticketing_status status = TICKETING_OK;
    for (size_t index = 0; status == TICKETING_OK && index < sizeof variables / sizeof *variables; index++) {
        const char *name = variables[index].name;
        const char *rival = variables[index].rival;
        if (rival != NULL && getenv(name) != NULL && getenv(rival) != NULL) {
            return options_fail(options, TICKETING_ERROR_INVALID_INPUT, "%s and %s are both set; remove one of them",
                                name, rival);
        }
        status = read_variable(options, name, variables[index].read);
    }
    return status;
}

ticketing_status ticketing_options_read_env(ticketing_options *options) {
    ticketing_status status = read_variables(options);
    const char *url = getenv(VARIABLES.url);
    if (status == TICKETING_OK && url != NULL) {
        status = url_set(options, url, VARIABLES.url);
        return status == TICKETING_OK ? merge_check(options, &VARIABLES) : status;
    }

    if (status != TICKETING_OK || options->url != NULL) {
        return status;
    }

    if (getenv(VARIABLES.server_name) != NULL && options->tls == TLS_OFF) {
        return options_fail(options, TICKETING_ERROR_INVALID_INPUT,
                            "%s is set without TLS; set %s or %s, or remove the name", VARIABLES.server_name,
                            VARIABLES.tls, VARIABLES.tls_ca);
    }

    if (options->endpoint_count == 0) {
        status = ticketing_options_add_address(options, ADDRESS_DEFAULT);
        options->endpoints[0].is_default = status == TICKETING_OK;
    }
    return status;
}

/* Creates the broker if `status` is OK, copies any error message to `error`, and frees the options. */
static ticketing_status finish(ticketing_options *options, ticketing_status status, ticketing_broker **broker,
                               char *error, size_t size) {
    if (status == TICKETING_OK) {
        status = ticketing_broker_new(options, broker);
    }
    if (error != NULL) {
        snprintf(error, size, "%s", options == NULL ? ticketing_strerror(status) : options->error);
    }
    ticketing_options_free(options);
    return status;
}

ticketing_status ticketing_broker_from_url(const char *url, ticketing_broker **broker, char *error, size_t size) {
    ticketing_options *options = ticketing_options_new();
    ticketing_status status = options == NULL ? TICKETING_ERROR_RESOURCES : ticketing_options_set_url(options, url);
    return finish(options, status, broker, error, size);
}

ticketing_status ticketing_broker_from_env(ticketing_broker **broker, char *error, size_t size) {
    ticketing_options *options = ticketing_options_new();
    ticketing_status status = options == NULL ? TICKETING_ERROR_RESOURCES : ticketing_options_read_env(options);
    return finish(options, status, broker, error, size);
}
