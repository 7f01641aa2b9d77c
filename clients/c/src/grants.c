#include "grants.h"

#include <string.h>

#include "bounds.h"
#include "clock.h"
#include "silence.h"

static size_t frame(request *request, uint64_t id, int64_t now, uint8_t bytes[REQUEST_SIZE_MAX]) {
    (void)now;
    return protocol_release(bytes, id, id, request->connection->withdrawal_key);
}

/* The answer has done its work in grants_answered. */
static void ended(request *request, request_end end, const reply *reply) {
    (void)request;
    (void)end;
    (void)reply;
}

void grants_begin(connection *connection) {
    connection->proven.at = 0;
    connection->keeps_order = 0;
    connection->accepts_probes = 1;
    connection->probe.kind = 'R';
    connection->probe.is_withdrawal = 1;
    connection->probe.frame = frame;
    connection->probe.ended = ended;
}

void grants_sent(connection *connection, int64_t now) {
    if (connection->accepts_probes && !connection->timer.is_armed) {
        timer_arm(connection->timers, &connection->timer, now + PROBE_INTERVAL);
    }
}

void grants_answered(connection *connection, const request *request, const reply *reply) {
    if (request == &connection->probe && reply_is_undecided(reply)) {
        /* That says nothing about withdrawals, and the node may lead again. */
        return;
    }
    if (request->is_withdrawal && reply->op == 'R') {
        connection->keeps_order = 1;
    }
    if (request == &connection->probe && reply->op != 'R') {
        connection->accepts_probes = 0;
    }
    /* A server that was frozen may send the others late. */
    if (strchr("ASRGNT", reply->op) != NULL && request->sent.at > connection->proven.at) {
        connection->proven = request->sent;
    }
}

moment grants_decided_after(const connection *connection, moment sent) {
    return connection->keeps_order && connection->proven.at > sent.at ? connection->proven : sent;
}

void grants_ask(connection *connection, int64_t now) {
    if (connection->probe.state == REQUEST_DONE) {
        /* It counts from now, because the socket may be full. */
        connection->probe.sent.at = now;
        silence_asked(connection, now);
        connection_submit(connection, &connection->probe);
    }
}

void grants_probe(connection *connection) {
    int64_t oldest = requests_oldest_acquire(&connection->requests);
    if (oldest == INT64_MAX || !connection->accepts_probes) {
        return;
    }
    int64_t now = clock_now();
    int64_t due = grants_decided_after(connection, (moment){.at = oldest}).at + PROBE_INTERVAL;
    if (due <= now) {
        due = now + PROBE_INTERVAL;
        grants_ask(connection, now);
    }
    timer_arm(connection->timers, &connection->timer, due);
}
