package ticketing;

import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The threads that tell a broker's holders when their leases end.
 *
 * <p>The watcher has its own timer thread, because application code can block both alternatives. The timer thread of
 * {@code CompletableFuture} runs the stages that follow any {@code orTimeout}, and the thread of {@link Timers} runs
 * callbacks if the callback executor has no threads of its own.
 */
final class LeaseWatcher {
    /** How long a thread that belongs to no open broker waits for more work before it ends. */
    private static final long IDLE_SECONDS = 1;

    /** Watches the leases that outlive their brokers. */
    private static final ScheduledThreadPoolExecutor AFTER_CLOSE = newTimer();

    private static final Executor SPARE_THREADS = new ThreadPoolExecutor(
            0,
            Integer.MAX_VALUE,
            IDLE_SECONDS,
            TimeUnit.SECONDS,
            new SynchronousQueue<>(),
            task -> Threads.daemon(task, "ticketing-lease-end"));

    static {
        AFTER_CLOSE.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
        AFTER_CLOSE.allowCoreThreadTimeOut(true);
    }

    private final ScheduledThreadPoolExecutor timer = newTimer();
    private final Executor callbacks;

    LeaseWatcher(Executor callbacks) {
        this.callbacks = callbacks;
        // Start the thread now, because the process may have run out of threads by the time it holds a lock.
        timer.prestartCoreThread();
    }

    /** Runs a short task after {@code nanos}, even if the broker is closed. */
    Future<?> after(long nanos, Runnable task) {
        try {
            return timer.schedule(task, nanos, TimeUnit.NANOSECONDS);
        } catch (RejectedExecutionException closed) {
            return AFTER_CLOSE.schedule(task, nanos, TimeUnit.NANOSECONDS);
        }
    }

    /** Passes a lease-end notice to the callback executor. Call this on the timer's thread. */
    void deliver(Runnable notice) {
        Thread watching = Thread.currentThread();
        callbacks.execute(() -> {
            if (Thread.currentThread() == watching) {
                // The executor ran the task on the timer's thread, where a slow action would delay other holders.
                deliverOnSpareThread(notice);
            } else {
                notice.run();
            }
        });
    }

    /** Runs a notice without the callback executor. The calling thread is the last resort if no thread can start. */
    void deliverOnSpareThread(Runnable notice) {
        try {
            SPARE_THREADS.execute(notice);
        } catch (OutOfMemoryError noThread) {
            notice.run();
        }
    }

    /** Ends the timer's thread as soon as it has run the tasks that are already scheduled. */
    void close() {
        timer.shutdown();
    }

    private static ScheduledThreadPoolExecutor newTimer() {
        ScheduledThreadPoolExecutor created =
                new ScheduledThreadPoolExecutor(1, task -> Threads.daemon(task, "ticketing-leases"));
        created.setRemoveOnCancelPolicy(true);
        return created;
    }
}
