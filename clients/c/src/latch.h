/*
 * A latch lets one thread wait until another opens it. The waiter may destroy the latch as soon as it sees it open.
 *
 * On 64-bit Linux, the latch is a futex, because a condition variable needs twice the system calls, and its waiter
 * often wakes only to wait for the mutex. 32-bit Linux uses a condition variable, because the kernel's timespec may
 * differ from the C library's there.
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
/* Opens the latch. The caller's earlier writes are visible to any thread that sees the latch open. */
void latch_open(latch *latch);
int latch_is_open(latch *latch);
/* Waits for the latch to open, at most until `deadline` on the monotonic clock. Returns whether it is open. */
int latch_wait_until(latch *latch, int64_t deadline);

#endif
