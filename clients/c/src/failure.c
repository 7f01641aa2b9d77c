#include "failure.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "entry.h"

#define STILL_CONNECTING "the wait ended while the connection was still being made"
#define CONNECTION_REFUSED "connection refused; check that the server is running"

const char *failure_of_errno(int error) {
    switch (error) {
    case ECONNREFUSED:
        return CONNECTION_REFUSED;
    case ECONNRESET:
        return "connection reset; check that the server is running and reachable";
    case ETIMEDOUT:
        return "connection timed out; check the address and the firewalls in between";
    case ENETUNREACH:
    case EHOSTUNREACH:
        return "the host cannot be reached; check the address";
    case EMFILE:
    case ENFILE:
        return "no file descriptor is available; close some or raise the limit";
    default:
        return "the connection failed; check the address";
    }
}

const char *failure_of_dial(const endpoint *endpoint, const char *reason) {
    if (endpoint->is_default && strcmp(reason, CONNECTION_REFUSED) == 0) {
        return "nothing is listening on this address, which is the default because no URL was given; "
               "set TICKETING_URL to your server's URL";
    }
    return reason;
}

int failure_is_refusal(const ticketing_broker *broker) { return broker->is_refused && !broker_any_usable(broker); }

ticketing_status failure_caused_by(ticketing_broker *broker, uint8_t leader, const connection *silent) {
    broker->cause = (cause){leader, silent, clock_now()};
    int is_refused = silent == NULL && failure_is_refusal(broker);
    return is_refused ? TICKETING_ERROR_UNAUTHORIZED : TICKETING_ERROR_NOT_CONNECTED;
}

ticketing_status failure_unreachable(ticketing_broker *broker) { return failure_caused_by(broker, NO_SLOT, NULL); }

/* Adds to a text as much as fits. */
__attribute__((format(printf, 3, 4))) static void append(char *text, size_t size, const char *format, ...) {
    size_t used = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text + used, size - used, format, arguments);
    va_end(arguments);
}

static const char *refusal_reason(const ticketing_options *options) {
    if (options->token_size > 0) {
        return options->is_cluster ? "the cluster refused the token, or has a different fingerprint; check both"
                                   : "the server refused the token; check that it is this server's client token";
    }
    if (options->is_cluster) {
        return "the cluster needs a token, and none was given, or it has a different fingerprint; "
               "use the cluster's complete URL";
    }
    return "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST";
}

void failure_append_refusal(const ticketing_options *options, char *text, size_t size) {
    int has_colon = options->token_size > 0 && memchr(options->token, ':', options->token_size) != NULL;
    append(text, size, "%s%s", refusal_reason(options), has_colon ? "; " COLON_HINT : "");
}

/* Says what the attempt to connect waits for, or returns NULL. After a failure, only a slow step tells more than that.
 */
static const char *stuck(const connection *connection) {
    if (connection->failure != NULL && clock_now() - connection->step_since < SLOW_STEP) {
        return NULL;
    }
    if (connection->state == CONNECTION_LOOKUP) {
        return "no answer yet to the lookup of the name; check the name servers";
    }
    int awaits_first_byte = connection_awaits_first_byte(connection);
    if (connection->failure != NULL) {
        /* A server that gave no verdict has sent its hello, so it does not expect TLS. */
        return awaits_first_byte && strcmp(connection->failure, NO_VERDICT) != 0 ? NO_HELLO : NULL;
    }
    if (awaits_first_byte) {
        return NO_HELLO "; " STILL_CONNECTING ", so wait longer if the server is far away";
    }
    if (connection->state == CONNECTION_CONNECTING) {
        return "no answer yet; " STILL_CONNECTING "; wait longer, or check the address";
    }
    int is_in_handshake = connection->state > CONNECTION_CONNECTING && connection->state < CONNECTION_UP;
    return is_in_handshake ? "no answer yet; " STILL_CONNECTING "; wait longer" : NULL;
}

static const char *reason_of(const connection *connection) {
    const char *reason = stuck(connection);
    reason = reason != NULL ? reason : connection->failure;
    return reason != NULL ? reason : "no answer yet; " STILL_CONNECTING "; wait longer";
}

/* Adds the address and its reason, unless the text has them. */
static void append_reason(char *text, size_t size, size_t begin, const connection *connection) {
    char part[2 * REASON_SIZE_BYTES];
    snprintf(part, sizeof part, "%s: %s", connection->endpoint->address, reason_of(connection));
    if (strstr(text + begin, part) == NULL) {
        append(text, size, "%s%s", text[begin] == 0 ? "" : "; ", part);
    }
}

static void describe_leader(const ticketing_broker *broker, uint8_t slot, char *text, size_t size) {
    const connection *leader = broker_slot(broker, slot);
    if (leader == NULL && broker->connections[slot].slot == NO_SLOT) {
        leader = &broker->connections[slot];
    }
    append(text, size, "the leader (slot %d) at", slot);
    if (leader != NULL) {
        append(text, size, " %s cannot be reached: %s", leader->endpoint->address, reason_of(leader));
        return;
    }
    const char *joint = "";
    for (size_t index = 0; index < broker->connection_count; index++) {
        if (!connection_is_usable(&broker->connections[index])) {
            append(text, size, "%s %s", joint, broker->connections[index].endpoint->address);
            joint = " or";
        }
    }
    append(text, size, " cannot be reached: ");
    size_t begin = strlen(text);
    for (size_t index = 0; index < broker->connection_count; index++) {
        if (!connection_is_usable(&broker->connections[index])) {
            append_reason(text, size, begin, &broker->connections[index]);
        }
    }
}

/* Returns the connection whose session ended last, NULL if none has. The caller holds the lock. */
static const connection *last_failed(const ticketing_broker *broker) {
    const connection *last = NULL;
    for (size_t index = 0; index < broker->connection_count; index++) {
        const connection *connection = &broker->connections[index];
        if (connection->failure != NULL && (last == NULL || connection->failed_at >= last->failed_at)) {
            last = connection;
        }
    }
    return last;
}

static void describe_refusal(const ticketing_options *options, char *text, size_t size) {
    if (!options->is_cluster) {
        append(text, size, "%s: ", options->endpoints[0].address);
    }
    failure_append_refusal(options, text, size);
}

static void describe(const ticketing_broker *broker, char *text, size_t size) {
    const cause *cause = &broker->cause;
    const connection *last = last_failed(broker);
    if (cause->silent == NULL && failure_is_refusal(broker)) {
        describe_refusal(broker->options, text, size);
        return;
    }
    if (cause->leader != NO_SLOT && broker_usable_slot(broker, cause->leader) == NULL) {
        describe_leader(broker, cause->leader, text, size);
        return;
    }
    if (cause->silent != NULL && last != NULL && last->failed_at <= cause->at) {
        append(text, size, "the connection to %s went silent; check the server and the network, or wait longer",
               cause->silent->endpoint->address);
        return;
    }
    for (size_t index = 0; index < broker->connection_count; index++) {
        if (stuck(&broker->connections[index]) != NULL) {
            append_reason(text, size, 0, &broker->connections[index]);
        }
    }
    if (last != NULL || text[0] == 0) {
        append_reason(text, size, 0, last != NULL ? last : broker->connections);
    }
}

void ticketing_broker_failure(ticketing_broker *broker, char *text, size_t size) {
    if (broker_is_inherited(broker)) {
        snprintf(text, size, "the broker belongs to the parent process of this fork; create a new one in the child");
        return;
    }
    if (size == 0) {
        return;
    }
    text[0] = 0;
    entry entry;
    entry_begin(&entry, broker);
    describe(broker, text, size);
    entry_end(&entry);
}
