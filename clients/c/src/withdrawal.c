#include "withdrawal.h"

#include <stdlib.h>

#include "clock.h"
#include "loop.h"
#include "release.h"

/* ---- On the acquire's own connection --------------------------------------------------------------------------- */

typedef struct withdrawal {
    request request;
    ticketing_broker *broker;
    uint64_t acquire_id;
    int64_t acquire_sent_at;
    timer timer;
} withdrawal;

static size_t frame(request *request, uint64_t id, int64_t now, uint8_t bytes[REQUEST_SIZE_MAX]) {
    withdrawal *withdrawal = request->owner;
    (void)now;
    return protocol_release(bytes, id, withdrawal->acquire_id, request->connection->withdrawal_key);
}

static void ended(request *request, request_end end, const reply *reply) {
    withdrawal *withdrawal = request->owner;
    ticketing_broker *broker = withdrawal->broker;
    (void)end;
    (void)reply;
    broker->unfinished_count--;
    timer_disarm(&broker->timers, &withdrawal->timer);
    free(withdrawal);
}

/* The answer to the acquire is overdue. */
static void end_silent_connection(void *owner) {
    withdrawal *withdrawal = owner;
    connection_end_if_silent(withdrawal->request.connection, withdrawal->acquire_sent_at);
}

void withdraw(ticketing_broker *broker, const request *acquire, int64_t overdue_at) {
    withdrawal *withdrawal = calloc(1, sizeof *withdrawal);
    if (withdrawal == NULL) {
        return;
    }
    broker->unfinished_count++;
    withdrawal->broker = broker;
    withdrawal->acquire_id = acquire->id;
    withdrawal->acquire_sent_at = acquire->sent.at;
    withdrawal->request.kind = 'R';
    withdrawal->request.is_withdrawal = 1;
    withdrawal->request.owner = withdrawal;
    withdrawal->request.frame = frame;
    withdrawal->request.ended = ended;
    timer_init(&withdrawal->timer, end_silent_connection, withdrawal);
    timer_arm(&broker->timers, &withdrawal->timer, overdue_at);
    connection_submit(acquire->connection, &withdrawal->request);
}

/* ---- Over other connections ------------------------------------------------------------------------------------ */

typedef struct lost {
    release release;
    void (*ended)(void *context, int is_confirmed);
    void *context;
} lost;

static void lost_ended(release *release, ticketing_status status) {
    lost *lost = (struct lost *)release;
    if (lost->ended != NULL) {
        lost->ended(lost->context, status == TICKETING_OK);
    }
}

release *withdraw_lost(ticketing_broker *broker, const request *acquire, int64_t deadline,
                       void (*ended)(void *context, int is_confirmed), void *context) {
    lost *lost = broker->is_closed ? NULL : malloc(sizeof *lost);
    if (lost == NULL) {
        return NULL;
    }
    release_init(&lost->release, broker, keys_retain(acquire->connection->withdrawal_key), lost_ended);
    lost->release.token = acquire->id;
    lost->release.is_withdrawal = 1;
    lost->ended = ended;
    lost->context = context;
    release_run(&lost->release, clock_now(), deadline);
    loop_wake(broker);
    release_drop(&lost->release);
    return &lost->release;
}
