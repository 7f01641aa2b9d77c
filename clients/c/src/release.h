/*
 * A release: repeated until an attempt gets a definite answer. When its time is over, it is reported as unconfirmed,
 * and goes on in the background. An acquire whose connection was lost is withdrawn in the same way. The restart
 * of a lease is repeated like this too, but never goes on.
 */
#ifndef TICKETING_RELEASE_H
#define TICKETING_RELEASE_H

#include "broker.h"

typedef struct release release;

typedef struct attempt {
    request request;
    unsigned number;
} attempt;

/* The first field of its owner, a block of memory that is freed with the last reference. */
struct release {
    ticketing_broker *broker;
    keys *keys;
    uint64_t token;
    int is_withdrawal;
    /* Only of a restart: returns its deadline, which may move. */
    int64_t (*restart_deadline)(const release *release);
    /* Whether every E counts as NotActive. */
    int outlasts_refusals;
    /* Gets the outcome. The caller holds the lock. */
    void (*ended)(release *release, ticketing_status status);
    /* Whether its outcome is still to be reported. */
    int is_running;
    /* Whether it goes on after that. */
    int is_unwanted;
    /* Member of the broker's list while no connection is usable. */
    list_link stalled;
    int64_t began_at;
    int64_t deadline;
    int64_t retry_pause;
    timer timer;
    connection *last;
    unsigned attempt_count;
    /* Whether an attempt that has ended may have taken effect. A later run keeps this. */
    int was_maybe_taken;
    attempt attempts[RELEASE_ATTEMPT_COUNT_MAX];
    /* Held by the owner's user, the running release, and unanswered attempts. */
    unsigned references;
};

/* Sets all fields. Takes over the reference to the keys. */
void release_init(release *release, ticketing_broker *broker, keys *keys,
                  void (*ended)(struct release *release, ticketing_status status));
/*
 * Sends a release that is not running, until the deadline. The caller holds the lock and wakes the loop, and the broker
 * is not closed.
 */
void release_run(release *release, int64_t now, int64_t deadline);
/*
 * Gives a release the times of one that begins now: it runs for at most the release window, and its time in the
 * background counts from now. The caller holds the lock and wakes the loop. `ended` may call this too.
 */
void release_begin_window(release *release, int64_t now);
/* Reports a running release as unconfirmed, and lets it go on. The caller of both functions holds the lock. */
void release_expire(release *release);
/*
 * Returns whether an attempt of any run may have freed the key, because it was confirmed, lost or answered with I, or
 * is still unanswered. The caller holds the lock.
 */
int release_may_have_freed(const release *release);
/* Sends the releases that wait for a usable connection. */
void release_resume_all(ticketing_broker *broker);
void release_drop(release *release);

#endif
