#include "clocks.h"

#include <time.h>

#include "loop.h"

/* What is added to both clocks, and what to the wall clock alone. */
static int64_t skipped;
static int64_t suspended;

/* Replaces the system's function, in the library too. */
// NOLINTBEGIN(bugprone-reserved-identifier): the linker chooses these names.
int __real_clock_gettime(clockid_t clock, struct timespec *time);
int __wrap_clock_gettime(clockid_t clock, struct timespec *time);
int __wrap_clock_gettime(clockid_t clock, struct timespec *time) {
    int result = __real_clock_gettime(clock, time);
    int64_t now = MS(1000) * time->tv_sec + time->tv_nsec + __atomic_load_n(&skipped, __ATOMIC_RELAXED) +
                  (clock == CLOCK_REALTIME ? __atomic_load_n(&suspended, __ATOMIC_RELAXED) : 0);
    *time = (struct timespec){now / MS(1000), now % MS(1000)};
    return result;
}
// NOLINTEND(bugprone-reserved-identifier)

void skip_time_locked(pair *pair, int64_t time) {
    __atomic_add_fetch(&skipped, time, __ATOMIC_RELAXED);
    loop_wake(pair->broker);
}

void skip_time(pair *pair, int64_t time) {
    pthread_mutex_lock(&pair->broker->lock);
    skip_time_locked(pair, time);
    pthread_mutex_unlock(&pair->broker->lock);
}

void suspend(int64_t time) { __atomic_store_n(&suspended, time, __ATOMIC_RELAXED); }

int reset_clocks(void **state) {
    (void)state;
    __atomic_store_n(&skipped, 0, __ATOMIC_RELAXED);
    suspend(0);
    return 0;
}
