/*
 * One thread waits until another opens the latch. It may destroy the latch as soon as it has seen it open.
 *
 * A condition variable needs twice the system calls of a futex, and its waiter often wakes only to wait for the mutex.
 * So Linux uses a futex, unless its system call may have another timespec than the C library.
 */
#ifndef TICKETING_LATCH_H
#define TICKETING_LATCH_H

#include <pthread.h>
#include <stdint.h>

#if defined(__linux__) && defined(__LP64__) && !defined(LATCH_IS_PORTABLE)
#define LATCH_IS_FUTEX
#endif

typedef struct latch {
    int state;
#ifndef LATCH_IS_FUTEX
    pthread_mutex_t lock;
    pthread_cond_t opened;
#endif
} latch;

void latch_init(latch *latch);
void latch_destroy(latch *latch);
/* What the thread has written before is visible to the one that sees the latch open. */
void latch_open(latch *latch);
int latch_is_open(latch *latch);
/* Waits at most until this time on the monotonic clock. Returns whether the latch is open. */
int latch_wait_until(latch *latch, int64_t deadline);

#endif
