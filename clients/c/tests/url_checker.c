/*
 * Reads cases from standard input (see urls.py), and prints what becomes of each. A case is a line of words: NAME=HEX
 * for each variable, or url=HEX. With the word `load`, the token file is read.
 * With the word `named`, the client name is chosen, and name=HEX is its option.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client_name.h"
#include "merge.h"
#include "text.h"
#include "token_file.h"

#define LINE_SIZE_BYTES_MAX 262144

static char *unhex(char *text) {
    size_t size = strlen(text) / 2;
    for (size_t index = 0; index < size; index++) {
        const char digits[] = {text[2 * index], text[2 * index + 1], 0};
        text[index] = (char)strtol(digits, NULL, 16);
    }
    text[size] = 0;
    return text;
}

static void print_bytes(const char *name, const void *bytes, size_t size) {
    printf(" %s=", name);
    for (size_t index = 0; index < size; index++) {
        printf("%02x", ((const uint8_t *)bytes)[index]);
    }
}

static void print_text(const char *name, const char *text) {
    if (text != NULL) {
        print_bytes(name, text, strlen(text));
    }
}

static void print_settings(const ticketing_options *options) {
    static const char *const MODES[] = {
        [TLS_OFF] = "off", [TLS_SYSTEM_ROOTS] = "system", [TLS_CA_FILE] = "ca", [TLS_INSECURE] = "insecure"};
    for (size_t index = 0; index < options->endpoint_count; index++) {
        print_text("addresses", options->endpoints[index].address);
    }
    if (options->is_cluster) {
        print_bytes("fingerprint", options->fingerprint, sizeof options->fingerprint);
    }
    if (options->token != NULL) {
        print_bytes("token", options->token, options->token_size);
    }
    print_text("token_file", options->token_file);
    print_text("tls", MODES[options->tls]);
    print_text("ca", options->ca_file);
    print_text("server_name", options->server_name);
    print_text("client_name", options->client_name[0] == 0 ? NULL : options->client_name);
}

static void check(char *rest) {
    const char *url = NULL;
    const char *client_name = NULL;
    int loads = 0;
    int is_named = 0;
    clearenv();
    while (rest != NULL) {
        char *value = text_take(&rest, ' ');
        const char *name = text_take(&value, '=');
        if (value == NULL) {
            loads |= strcmp(name, "load") == 0;
            is_named |= strcmp(name, "named") == 0;
        } else if (strcmp(name, "name") == 0) {
            client_name = unhex(value);
        } else if (strcmp(name, "url") == 0) {
            url = unhex(value);
        } else {
            setenv(name, unhex(value), 1);
        }
    }
    ticketing_options *options = ticketing_options_new();
    ticketing_options *merged = NULL;
    ticketing_status status =
        url != NULL ? ticketing_options_set_url(options, url) : ticketing_options_read_env(options);
    if (status == TICKETING_OK && client_name != NULL) {
        status = ticketing_options_set_client_name(options, client_name);
    }
    if (status == TICKETING_OK) {
        status = merge_options(options, &merged);
    }
    if (status == TICKETING_OK && loads) {
        status = token_file_load(merged);
    }
    if (status == TICKETING_OK && is_named) {
        status = client_name_resolve(merged);
    }
    fputs(ticketing_status_name(status), stdout);
    if (status == TICKETING_OK) {
        print_settings(merged);
    } else {
        print_text("problem", ticketing_options_error(merged != NULL ? merged : options));
    }
    puts("");
    ticketing_options_free(merged);
    ticketing_options_free(options);
}

int main(void) {
    static char line[LINE_SIZE_BYTES_MAX];
    while (fgets(line, sizeof line, stdin) != NULL) {
        char *rest = line;
        check(text_take(&rest, '\n'));
    }
    return 0;
}
