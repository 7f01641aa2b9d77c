#include "lookup.h"

#include <stdlib.h>
#include <string.h>

#include "loop.h"
#include "mutex.h"
#include "thread.h"

typedef struct lookup {
    ticketing_broker *broker;
    connection *connection;
} lookup;

/* Returns NULL if there are no addresses. */
static struct addrinfo *resolve(const endpoint *endpoint, int flags) {
    struct addrinfo hints;
    struct addrinfo *found = NULL;
    memset(&hints, 0, sizeof hints);
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICSERV | flags;
    return getaddrinfo(endpoint->host, endpoint->port, &hints, &found) == 0 ? found : NULL;
}

static void *run(void *context) {
    lookup lookup = *(struct lookup *)context;
    free(context);
    struct addrinfo *found = resolve(lookup.connection->endpoint, 0);
    broker_lock(lookup.broker);
    connection_looked_up(lookup.connection, found,
                         found == NULL ? "the host name was not found; check the address" : NULL);
    loop_wake(lookup.broker);
    broker_unlock(lookup.broker);
    broker_release(lookup.broker);
    return NULL;
}

void lookup_begin(ticketing_broker *broker, connection *connection) {
    struct addrinfo *numeric = resolve(connection->endpoint, AI_NUMERICHOST);
    if (numeric != NULL) {
        connection_looked_up(connection, numeric, NULL);
        return;
    }
    pthread_t thread;
    lookup *lookup = malloc(sizeof *lookup);
    if (lookup != NULL) {
        lookup->broker = broker_retain(broker);
        lookup->connection = connection;
        if (thread_start(&thread, run, lookup)) {
            pthread_detach(thread);
            return;
        }
        broker_release(broker);
        free(lookup);
    }
    connection_looked_up(connection, NULL, "no thread can be started to look up the host; end some or raise the limit");
}
