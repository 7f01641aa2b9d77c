#include "mutex.h"

#include "thread.h"

void broker_lock(ticketing_broker *broker) {
    int cancel_state = thread_defer_cancel();
    pthread_mutex_lock(&broker->lock);
    broker->cancel_state = cancel_state;
}

void broker_unlock(ticketing_broker *broker) {
    int cancel_state = broker->cancel_state;
    pthread_mutex_unlock(&broker->lock);
    thread_restore_cancel(cancel_state);
}

static void unlock_after_cancel(void *mutex) { pthread_mutex_unlock(mutex); }

int broker_wait_until(ticketing_broker *broker, int64_t deadline) {
    int has_time_left;

    pthread_cleanup_push(unlock_after_cancel, &broker->lock);
    thread_restore_cancel(broker->cancel_state);
    has_time_left = thread_wait_until(&broker->change, &broker->lock, deadline);
    broker->cancel_state = thread_defer_cancel();
    pthread_cleanup_pop(0);

    return has_time_left;
}
