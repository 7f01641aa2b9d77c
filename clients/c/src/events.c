#include "events.h"

#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "thread.h"

/* An event that waits for the event loop. */
typedef struct record {
    completion completion;
    ticketing_broker *broker;
    /* NULL for events of connections. */
    keys *keys;
    ticketing_event event;
    char reason[];
} record;

static int has_listener(const ticketing_broker *broker) { return broker->options->listener != NULL; }

static void call_listener(const ticketing_broker *broker, ticketing_event *event, const keys *keys) {
    ticketing_key list[SET_KEY_COUNT_MAX];
    if (!has_listener(broker)) {
        return;
    }
    event->keys = list;
    event->key_count = keys == NULL ? 0 : keys->count;
    for (size_t index = 0; index < event->key_count; index++) {
        list[index] = keys_get(keys, index);
    }
    broker->options->listener(broker->options->listener_context, event);
}

static void report(completion *completion) {
    record *record = (struct record *)completion;
    call_listener(record->broker, &record->event, record->keys);
    keys_release(record->keys);
    free(record);
}

static void add(ticketing_broker *broker, keys *keys, ticketing_event event) {
    size_t reason_size = event.reason == NULL ? 0 : strlen(event.reason) + 1;
    record *record = calloc(1, sizeof *record + reason_size);
    if (record != NULL) {
        record->completion.report = report;
        record->broker = broker;
        record->keys = keys == NULL ? NULL : keys_retain(keys);
        record->event = event;
        if (event.reason != NULL) {
            record->event.reason = memcpy(record->reason, event.reason, reason_size);
        }
        broker_complete(broker, &record->completion);
    }
}

static uint64_t microseconds_since(int64_t time) { return (uint64_t)(clock_now() - time) / 1000; }

void events_connection(ticketing_broker *broker, const connection *connection, const char *reason) {
    if (has_listener(broker)) {
        add(broker, NULL,
            (ticketing_event){.kind = reason == NULL ? TICKETING_EVENT_CONNECTED : TICKETING_EVENT_DISCONNECTED,
                              .address = connection->endpoint->address,
                              .reason = reason});
    }
}

void events_acquire(ticketing_broker *broker, keys *keys, ticketing_status status, int64_t began_at) {
    if (has_listener(broker)) {
        add(broker, keys,
            (ticketing_event){.kind =
                                  status == TICKETING_OK ? TICKETING_EVENT_ACQUIRED : TICKETING_EVENT_ACQUIRE_FAILED,
                              .status = status,
                              .microseconds = microseconds_since(began_at)});
    }
}

void events_release(ticketing_broker *broker, keys *keys, ticketing_status status, int64_t granted_at) {
    if (has_listener(broker)) {
        add(broker, keys,
            (ticketing_event){
                .kind = TICKETING_EVENT_RELEASED, .status = status, .microseconds = microseconds_since(granted_at)});
    }
}

void events_refused(ticketing_broker *broker, const keys *keys, ticketing_status status) {
    ticketing_event event = {.kind = TICKETING_EVENT_ACQUIRE_FAILED, .status = status};

    /* This is the program's thread, and a cancellation cannot unwind through the C++ client's noexcept listener. */
    int cancel_state = thread_defer_cancel();
    call_listener(broker, &event, keys);
    thread_restore_cancel(cancel_state);
}

const char *ticketing_event_name(ticketing_event_kind kind) {
    static const char *const NAMES[] = {"connected", "disconnected", "acquired", "acquire_failed", "released"};
    return (size_t)kind < sizeof NAMES / sizeof *NAMES ? NAMES[kind] : "unknown";
}
