/* A real server for the tests of your own code. It needs the program ticketing-server. Not thread-safe. */
#ifndef TICKETING_TESTING_H
#define TICKETING_TESTING_H

#include <ticketing/ticketing.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Turns on TLS, with a new authority that the URL names. */
#define TICKETING_TEST_TLS 1u
/* Allows ticketing_hold. */
#define TICKETING_TEST_LONG_HOLDS 2u

typedef struct ticketing_test_server ticketing_test_server;

/*
 * Starts `ticketing-server dev` on free loopback ports, and waits until it grants locks. `program` is its path, or NULL
 * for the one on the PATH. `node_count` is 1 for a single server, or 3 or 5. `flags` is 0, or TICKETING_TEST_* joined
 * with |. The server also ends with this process. A fork neither stops it nor keeps it running.
 *
 * Returns NULL if the program cannot be run, ends, or is not ready within 30 s. Then it writes the reason and the
 * program's standard error to `error`, unless that is NULL: at most `size` bytes, including the terminating zero.
 */
TICKETING_API ticketing_test_server *ticketing_test_server_start(const char *program, unsigned node_count,
                                                                 unsigned flags, char *error, size_t size);
/* Returns the URL, for ticketing_options_set_url or for TICKETING_URL. Valid until the server is stopped. */
TICKETING_API const char *ticketing_test_server_url(const ticketing_test_server *server);
/* Returns a new broker, or NULL if resources are lacking. It belongs to the server: do not free it. */
TICKETING_API ticketing_broker *ticketing_test_server_broker(ticketing_test_server *server);
/* Frees the server's brokers, stops the server and frees it. It is killed after 5 s. NULL is allowed. */
TICKETING_API void ticketing_test_server_stop(ticketing_test_server *server);

#ifdef __cplusplus
}
#endif

#endif
