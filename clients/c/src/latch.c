#include "latch.h"

#include "bounds.h"
#include "clock.h"
#include "thread.h"

enum { LATCH_SHUT, LATCH_AWAITED, LATCH_OPEN };

#ifdef LATCH_IS_FUTEX

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

void latch_init(latch *latch) { latch->state = LATCH_SHUT; }

void latch_destroy(latch *latch) { (void)latch; }

void latch_open(latch *latch) {
    if (__atomic_exchange_n(&latch->state, LATCH_OPEN, __ATOMIC_RELEASE) == LATCH_AWAITED) {
        /*
         * The waiter may have freed the latch already. That is safe, because the kernel doesn't read the address, and
         * every user of a futex expects spurious wake-ups.
         */
        syscall(SYS_futex, &latch->state, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
    }
}

int latch_is_open(latch *latch) { return __atomic_load_n(&latch->state, __ATOMIC_ACQUIRE) == LATCH_OPEN; }

int latch_wait_until(latch *latch, int64_t deadline) {
    int shut = LATCH_SHUT;
    __atomic_compare_exchange_n(&latch->state, &shut, LATCH_AWAITED, 0, __ATOMIC_RELAXED, __ATOMIC_RELAXED);

    while (!latch_is_open(latch)) {
        int64_t left = deadline - clock_now();
        if (left <= 0) {
            return 0;
        }

        struct timespec time = {left / MS(1000), left % MS(1000)};
        syscall(SYS_futex, &latch->state, FUTEX_WAIT_PRIVATE, LATCH_AWAITED, &time, NULL, 0);
    }
    return 1;
}

#else

void latch_init(latch *latch) {
    latch->state = LATCH_SHUT;
    pthread_mutex_init(&latch->lock, NULL);
    thread_condition_init(&latch->opened);
}

void latch_destroy(latch *latch) {
    pthread_cond_destroy(&latch->opened);
    pthread_mutex_destroy(&latch->lock);
}

void latch_open(latch *latch) {
    pthread_mutex_lock(&latch->lock);
    latch->state = LATCH_OPEN;
    pthread_cond_signal(&latch->opened);
    pthread_mutex_unlock(&latch->lock);
}

int latch_is_open(latch *latch) {
    pthread_mutex_lock(&latch->lock);
    int is_open = latch->state == LATCH_OPEN;
    pthread_mutex_unlock(&latch->lock);
    return is_open;
}

int latch_wait_until(latch *latch, int64_t deadline) {
    pthread_mutex_lock(&latch->lock);
    while (latch->state != LATCH_OPEN && thread_wait_until(&latch->opened, &latch->lock, deadline)) {
    }
    int is_open = latch->state == LATCH_OPEN;
    pthread_mutex_unlock(&latch->lock);
    return is_open;
}

#endif
