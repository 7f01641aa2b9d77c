/*
 * Exits with an open broker and a held lock. Like the destructor of a global object in C++, the exit handler is
 * registered before the first use of OpenSSL, so it runs after any handler of OpenSSL. TICKETING_URL names a server.
 */
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <ticketing/ticketing.h>

/* The lease outlasts the wait, so only a release lets a second acquire succeed. */
static const ticketing_acquire_options TIMES = {.wait_ms = 30000, .lease_seconds = 250};

static ticketing_broker *broker;
static ticketing_ticket *ticket;

static void require(int condition, const char *failure) {
    if (!condition) {
        (void)fprintf(stderr, "%s\n", failure);
        _Exit(EXIT_FAILURE);
    }
}

static void connect_and_acquire(void) {
    require(ticketing_broker_from_env(&broker, NULL, 0) == TICKETING_OK, "no broker can be created");
    ticketing_status status = ticketing_acquire(broker, "order-1234", &TIMES, &ticket);
    require(status == TICKETING_OK, ticketing_strerror(status));
}

static void release_at_exit(void) {
    ticketing_ticket_free(ticket);
    ticketing_broker_free(broker);
    /* A handshake needs OpenSSL even without TLS. This broker stays open until the process is gone. */
    connect_and_acquire();
}

int main(void) {
    require(CRYPTO_set_mem_functions(NULL, NULL, NULL), "OpenSSL was used before the program could set its allocator");
    require(atexit(release_at_exit) == 0, "the exit handler cannot be registered");
    connect_and_acquire();
    return EXIT_SUCCESS;
}
