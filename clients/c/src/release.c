#include "release.h"

#include <stdlib.h>
#include <string.h>

#include "clock.h"

void release_drop(release *release) {
    if (__atomic_sub_fetch(&release->references, 1, __ATOMIC_ACQ_REL) == 0) {
        ticketing_broker *broker = release->broker;
        keys_release(release->keys);
        free(release);
        broker_release(broker);
    }
}

static void retain(release *release) { __atomic_add_fetch(&release->references, 1, __ATOMIC_RELAXED); }

static int is_restart(const release *release) { return release->restart_deadline != NULL; }

static void remove_queued(release *release) {
    for (size_t index = 0; index < RELEASE_ATTEMPT_COUNT_MAX; index++) {
        if (release->attempts[index].request.state == REQUEST_QUEUED) {
            connection_remove(&release->attempts[index].request);
            /* Not the last reference: the running release has one. */
            __atomic_sub_fetch(&release->references, 1, __ATOMIC_RELAXED);
        }
    }
}

static void finish(release *release, ticketing_status status) {
    timer_disarm(&release->broker->timers, &release->timer);
    list_remove(&release->stalled);
    if (release->is_running) {
        if (is_restart(release)) {
            remove_queued(release);
        }
        release->is_running = 0;
        release->broker->unfinished_count--;
        release->ended(release, status);
        release_drop(release);
    } else if (release->is_unwanted) {
        release->is_unwanted = 0;
        release->broker->unwanted_count--;
        release_drop(release);
    }
}

static void arm(release *release, int64_t at) {
    timer_arm(&release->broker->timers, &release->timer, at < release->deadline ? at : release->deadline);
}

static void retry_after_pause(release *release) {
    arm(release, clock_now() + (release->is_unwanted ? UNWANTED_PAUSE : release->retry_pause));
    release->retry_pause *= 2;
    if (release->retry_pause > RETRY_PAUSE_MAX) {
        release->retry_pause = RETRY_PAUSE_MAX;
    }
}

static void handle_reply(release *release, const connection *from, const reply *reply) {
    switch (reply->op) {
    case 'R':
    case 'G':
        release->was_maybe_taken = 1;
        finish(release, TICKETING_OK);
        break;
    case 'I':
        release->was_maybe_taken = 1;
        break;
    case 'N':
        finish(release, TICKETING_NOT_HELD);
        break;
    case 'E':
        if (reply_is_not_leader(reply)) {
            break;
        }
        if (release->outlasts_refusals) {
            broker_pass_over(release->broker, from);
        } else {
            finish(release, (ticketing_status)(TICKETING_ERROR_REJECTED + 256 * reply->detail));
        }
        break;
    default:
        break;
    }
}

static void attempt_ended(request *request, request_end end, const reply *reply) {
    release *release = request->owner;
    attempt *ended = (attempt *)request;
    if (end == END_ANSWERED) {
        handle_reply(release, request->connection, reply);
    } else if (end == END_LOST) {
        release->was_maybe_taken = 1;
    }
    /* Only the newest attempt is retried when it fails. */
    if ((release->is_running || release->is_unwanted) && ended->number == release->attempt_count) {
        retry_after_pause(release);
    }
    release_drop(release);
}

static size_t frame(request *request, uint64_t id, int64_t now, uint8_t bytes[REQUEST_SIZE_MAX]) {
    release *release = request->owner;
    (void)now;
    return (is_restart(release) ? protocol_restart : protocol_release)(bytes, id, release->token, release->keys);
}

/* Returns an unused attempt, NULL if there is none. */
static attempt *free_attempt(release *release) {
    for (size_t index = 0; index < RELEASE_ATTEMPT_COUNT_MAX; index++) {
        if (release->attempts[index].request.state == REQUEST_DONE) {
            return &release->attempts[index];
        }
    }
    return NULL;
}

/*
 * Prefers a connection that has no unanswered attempt of this release. If all have one, prefers another than the last.
 */
static connection *choose(release *release) {
    connection *silent[RELEASE_ATTEMPT_COUNT_MAX];
    size_t count = 0;
    int is_silent = 0;
    for (size_t index = 0; index < RELEASE_ATTEMPT_COUNT_MAX; index++) {
        if (release->attempts[index].request.state != REQUEST_DONE) {
            silent[count++] = release->attempts[index].request.connection;
        }
    }
    connection *connection = broker_choose(release->broker, silent, count);
    for (size_t index = 0; index < count; index++) {
        is_silent |= silent[index] == connection;
    }
    return is_silent ? broker_choose(release->broker, &release->last, 1) : connection;
}

/* Sends an attempt if a connection is usable, and sets the timer for the next one. */
static void start_attempt(release *release, int64_t now) {
    if (is_restart(release) && now >= release->restart_deadline(release)) {
        finish(release, TICKETING_ERROR_RELEASE_UNCONFIRMED);
        return;
    }
    connection *connection = choose(release);
    attempt *next = free_attempt(release);
    list_remove(&release->stalled);
    if (connection == NULL) {
        list_append(&release->broker->stalled, &release->stalled);
        arm(release, release->deadline);
        return;
    }
    if (next == NULL) {
        retry_after_pause(release);
        return;
    }
    release->last = connection;
    retain(release);
    next->number = ++release->attempt_count;
    next->request.kind = is_restart(release) ? 'G' : protocol_release_kind(release->keys);
    next->request.is_withdrawal = release->is_withdrawal;
    next->request.owner = release;
    next->request.frame = frame;
    next->request.ended = attempt_ended;
    arm(release, now + RELEASE_ATTEMPT_TIME);
    connection_submit(connection, &next->request);
}

int release_may_have_freed(const release *release) {
    for (size_t index = 0; index < RELEASE_ATTEMPT_COUNT_MAX; index++) {
        if (release->attempts[index].request.state == REQUEST_SENT) {
            return 1;
        }
    }
    return release->was_maybe_taken;
}

void release_resume_all(ticketing_broker *broker) {
    int64_t now = clock_now();
    /* A connection is usable, so each leaves the list. */
    while (broker->stalled.next != &broker->stalled) {
        start_attempt((release *)((char *)broker->stalled.next - offsetof(release, stalled)), now);
    }
}

void release_begin_window(release *release, int64_t now) {
    release->began_at = now;
    if (release->is_running && release->deadline > now + RELEASE_WINDOW) {
        release->deadline = now + RELEASE_WINDOW;
        arm(release, release->timer.at);
    }
}

/* A saved lease does not run while its server is away, so the end of the lease is no reason to stop. */
void release_expire(release *release) {
    ticketing_broker *broker = release->broker;
    int goes_on = release->is_running && !is_restart(release) && !broker->is_closed &&
                  broker->unwanted_count < UNWANTED_COUNT_MAX;
    if (goes_on) {
        retain(release);
    }
    finish(release, TICKETING_ERROR_RELEASE_UNCONFIRMED);
    if (goes_on) {
        release->is_unwanted = 1;
        broker->unwanted_count++;
        release->deadline = release->began_at + UNWANTED_WINDOW;
        retry_after_pause(release);
    }
}

static void timer_is_due(void *owner) {
    release *release = owner;
    int64_t now = clock_now();
    if (release->broker->is_closed || now >= release->deadline) {
        release_expire(release);
    } else {
        start_attempt(release, now);
    }
}

void release_init(release *release, ticketing_broker *broker, keys *keys,
                  void (*ended)(struct release *release, ticketing_status status)) {
    memset(release, 0, sizeof *release);
    release->broker = broker_retain(broker);
    release->keys = keys;
    release->ended = ended;
    release->references = 1;
    list_init(&release->stalled);
    timer_init(&release->timer, timer_is_due, release);
}

void release_run(release *release, int64_t now, int64_t deadline) {
    if (release->is_unwanted) {
        /* This run takes over, with the reference. */
        release->is_unwanted = 0;
        release->broker->unwanted_count--;
    } else {
        retain(release);
    }
    release->is_running = 1;
    release->began_at = now;
    release->broker->unfinished_count++;
    release->deadline = deadline;
    release->retry_pause = RETRY_PAUSE_MIN;
    start_attempt(release, now);
}
