/* A real server for the tests of your own code. It needs the program ticketing-server. Not thread-safe. */
#ifndef TICKETING_TESTING_H
#define TICKETING_TESTING_H

#include <ticketing/ticketing.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Turns on TLS, with a newly generated CA that the server's URL refers to. */
#define TICKETING_TEST_TLS 1u
/* Makes the server allow long holds, such as those of ticketing_hold. */
#define TICKETING_TEST_LONG_HOLDS 2u

typedef struct ticketing_test_server ticketing_test_server;

/*
 * Starts `ticketing-server dev` on free loopback ports, and waits until it grants locks. `program` is the path of
 * ticketing-server, or NULL to search the PATH. `node_count` is 1 for a single server, or 3 or 5 for a cluster. `flags`
 * is 0, or TICKETING_TEST_* flags joined with |. The server stops when this process exits, if you haven't stopped it
 * earlier. A forked child neither stops it nor keeps it running.
 *
 * Returns NULL if the program cannot be run, exits, or isn't ready within 30 s. In that case, the reason and the
 * program's standard error are written to `error`, unless it is NULL: at most `size` bytes, including the terminating
 * zero.
 */
TICKETING_API ticketing_test_server *ticketing_test_server_start(const char *program, unsigned node_count,
                                                                 unsigned flags, char *error, size_t size);
/*
 * Returns the server's URL. Pass it to ticketing_options_set_url, or to another process as TICKETING_URL. The string
 * is valid until the server is stopped.
 */
TICKETING_API const char *ticketing_test_server_url(const ticketing_test_server *server);
/* Returns a new broker for this server, or NULL on failure. Don't free the broker: stopping the server does that. */
TICKETING_API ticketing_broker *ticketing_test_server_broker(ticketing_test_server *server);
/*
 * Frees the server's brokers, then stops and frees the server. The process is killed if it hasn't exited after 5 s.
 * Does nothing if `server` is NULL.
 */
TICKETING_API void ticketing_test_server_stop(ticketing_test_server *server);

#ifdef __cplusplus
}
#endif

#endif
