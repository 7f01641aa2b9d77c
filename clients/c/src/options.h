#ifndef TICKETING_OPTIONS_H
#define TICKETING_OPTIONS_H

#include "bounds.h"
#include "protocol.h"
#include "ticketing/ticketing.h"

typedef struct endpoint {
    /* With its port, and without white space. */
    char *address;
    char *host;
    char port[6];
    /* Neither the program nor the environment gave an address. */
    int is_default;
} endpoint;

typedef enum tls_mode { TLS_OFF, TLS_SYSTEM_ROOTS, TLS_CA_FILE, TLS_INSECURE } tls_mode;

struct ticketing_options {
    endpoint endpoints[SLOT_COUNT_MAX];
    size_t endpoint_count;
    int is_cluster;
    uint8_t fingerprint[FINGERPRINT_SIZE];
    uint8_t *token;
    size_t token_size;
    /* How often the broker has replaced the token with a new one from its file. */
    unsigned token_version;
    /* It is read when a broker is made. */
    char *token_file;
    tls_mode tls;
    /* TLS_OFF was asked for, and is not just the default. */
    int is_tls_declined;
    char *ca_file;
    char *server_name;
    /* A broker sends no name if it is empty. Unless it is given, it is chosen when the broker is made. */
    char client_name[CLIENT_NAME_SIZE_BYTES_MAX + 1];
    int is_client_name_given;
    unsigned pending_max;
    ticketing_listener listener;
    void *listener_context;
    /* The settings of the URL, or NULL. The other fields have what is given beside it. */
    ticketing_options *url;
    char error[512];
};

/* Checks rules that involve several options. */
ticketing_status options_check(ticketing_options *options);
ticketing_status options_set_token_file(ticketing_options *options, const char *path);
ticketing_status options_no_memory(ticketing_options *options);
/* Leaves out the URL. Returns NULL if out of memory. */
ticketing_options *options_copy(const ticketing_options *options);
ticketing_status options_fail(ticketing_options *options, ticketing_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
