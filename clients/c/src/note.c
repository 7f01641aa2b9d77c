#include "note.h"

#include <stdlib.h>

static uint64_t microseconds_at_least(int64_t time, uint64_t least) {
    uint64_t microseconds = (uint64_t)time / 1000;
    return microseconds > least ? microseconds : least;
}

static size_t frame(request *note, uint64_t id, int64_t now, uint8_t bytes[REQUEST_SIZE_MAX]) {
    /*
     * The timestamps of acquires' first attempts are bumped to keep them unique, so the latest can be ahead of the
     * clock. Don't report a current time that is earlier than that timestamp.
     */
    return protocol_note(bytes, id, note->first, microseconds_at_least(now, *note->connection->first_last));
}

static void ended(request *note, request_end end, const reply *reply) {
    (void)end;
    (void)reply;
    free(note);
}

request *note_before(connection *connection, request *acquire, int64_t now) {
    if (acquire->first == 0) {
        *connection->first_last = microseconds_at_least(now, *connection->first_last + 1);
        acquire->first = *connection->first_last;
        return NULL;
    }

    request *note = malloc(sizeof *note);
    if (note != NULL) {
        *note = (request){.kind = 'R', .is_note = 1, .first = acquire->first, .frame = frame, .ended = ended};
        connection_submit(connection, note);
    }
    return note;
}
