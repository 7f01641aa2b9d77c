package ticketing;

import java.lang.ref.Reference;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Reports the end of a lease, even if the broker is closed before. */
final class LeaseEnd {
    /** The work that has to stop may itself occupy the callback executor. These threads then report in its place. */
    private static final Executor OVERDUE =
            Executors.newCachedThreadPool(task -> Threads.daemon(task, "ticketing-lease-end"));

    /** Java completes it in a thread that the whole program shares, so nothing else may run there. */
    private final CompletableFuture<Void> over = new CompletableFuture<>();

    private final CompletableFuture<Void> future;

    private volatile CompletableFuture<Void> timer = over;

    /** Keeps the ticket reachable. Otherwise, the garbage collector could release the lock of work that still runs. */
    LeaseEnd(Ticket ticket, Executor callbacks) {
        future = over.thenRunAsync(() -> Reference.reachabilityFence(ticket), callbacks);
        over.thenRun(this::reportIfOverdue);
    }

    private void reportIfOverdue() {
        if (future.isDone()) {
            return;
        }
        long grace = Limits.LEASE_END_GRACE.toNanos();
        CompletableFuture.delayedExecutor(grace, TimeUnit.NANOSECONDS, Runnable::run).execute(() -> {
            if (!future.isDone()) {
                OVERDUE.execute(() -> future.complete(null));
            }
        });
    }

    /** Waits for the end, unless this is cancelled. It looks again and again, because a suspension moves the end. */
    void watch(Grant grant) {
        long left = grant.left();
        if (left <= 0) {
            over.complete(null);
        } else if (!over.isDone()) {
            CompletableFuture<Void> next = new CompletableFuture<>();
            timer = next;
            next.thenRun(() -> watch(grant));
            next.completeOnTimeout(null, Math.min(left, Limits.LEASE_CHECK_PAUSE.toNanos()), TimeUnit.NANOSECONDS);
        }
    }

    /** Reports the end without waiting for the next look. */
    void end() {
        over.complete(null);
    }

    CompletableFuture<Void> future() {
        return future;
    }

    /** Cancels the future, unless the lease has ended. */
    void cancel() {
        future.cancel(false);
        over.complete(null);
        // Java 17 would keep the timer if this future failed.
        timer.complete(null);
    }
}
