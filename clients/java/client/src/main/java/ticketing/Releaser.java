package ticketing;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** The releases and withdrawals of a broker. Their number has no limit, because each belongs to an earlier acquire. */
final class Releaser {
    /** A release ends the restarts of its grant. */
    final Holds holds;

    private final Router router;
    private final Timers timers;
    private final Events events;
    private final Set<CompletableFuture<?>> pending = ConcurrentHashMap.newKeySet();
    /** For those that go on after their deadline. They are no longer pending. */
    private final Semaphore unwantedPermits = new Semaphore(Limits.UNWANTED_COUNT_MAX);

    private volatile boolean closed;

    Releaser(Router router, Timers timers, Events events) {
        this.router = router;
        this.timers = timers;
        this.events = events;
        this.holds = new Holds(router, timers);
    }

    /** Releases a lock. It fails with Closed only after the end of {@link #close()}. */
    Release release(Grant grant) {
        if (grant instanceof LongGrant held) {
            holds.stop(held);
        }
        RequestKind kind = grant.keys().size() == 1 ? RequestKind.RELEASE : RequestKind.RELEASE_SET;
        long deadline = System.nanoTime() + Limits.RELEASE_WINDOW.toNanos();
        Release release = new Release(router, timers, unwantedPermits, kind, grant.keys(), grant.token(), deadline);
        if (closed) {
            release.result.completeExceptionally(new TicketingException.Closed());
        } else {
            events.releasing(grant, begin(release));
        }
        return release;
    }

    /**
     * Withdraws a sent acquire over its own connection, once. If that connection ends first, the withdrawal stays
     * pending until {@code acquireHandled} completes, so that closing can't slip in before {@link #withdrawLost}.
     */
    void withdraw(Request acquire, CompletableFuture<Void> acquireHandled) {
        CompletableFuture<Void> over = new CompletableFuture<>();
        add(over);
        acquire.session().submit(new Request(RequestKind.WITHDRAWAL) {
            @Override
            void encode(ByteBuffer batch, long requestId, long now) {
                Frames.release(batch, requestId, acquire.id(), acquire.session().withdrawalKeys());
            }

            @Override
            protected void ended(End end, Reply reply) {
                if (end == End.ANSWERED) {
                    over.complete(null);
                } else {
                    acquireHandled.thenAccept(over::complete);
                }
            }
        });
    }

    /** Withdraws an acquire whose connection has ended, over other connections. RELEASED confirms it. */
    Release withdrawLost(Request acquire, long deadline) {
        List<byte[]> keys = acquire.session().withdrawalKeys();
        RequestKind kind = RequestKind.WITHDRAWAL;
        Release withdrawal = new Release(router, timers, unwantedPermits, kind, keys, acquire.id(), deadline);
        begin(withdrawal);
        return withdrawal;
    }

    /** Waits up to 5 s until no release and no withdrawal is pending. Then it refuses new ones and ends the others. */
    void close() {
        awaitPending(System.nanoTime() + Limits.RELEASE_WINDOW.toNanos());
        closed = true;
        pending.forEach(Releaser::fail);
    }

    private CompletableFuture<ReleaseOutcome> begin(Release release) {
        add(release.result);
        release.step();
        return release.result;
    }

    private void add(CompletableFuture<?> call) {
        pending.add(call);
        call.whenComplete((outcome, failure) -> pending.remove(call));
        if (closed) {
            // close() may have ended the others before this one was added.
            fail(call);
        }
    }

    private static void fail(CompletableFuture<?> call) {
        call.completeExceptionally(new TicketingException.ReleaseUnconfirmed());
    }

    /** Keeps an interrupt for later: an interrupted thread that closes the broker must not lose its releases. */
    private void awaitPending(long deadline) {
        boolean interrupted = false;
        // Calls can be added meanwhile, by the program and by grants that arrive before their withdrawal is confirmed.
        while (!pending.isEmpty() && System.nanoTime() - deadline < 0) {
            for (CompletableFuture<?> call : pending) {
                try {
                    call.get(Math.max(0, deadline - System.nanoTime()), TimeUnit.NANOSECONDS);
                } catch (InterruptedException again) {
                    interrupted = true;
                } catch (ExecutionException | TimeoutException ended) {
                    // The caller of the release gets the failure.
                }
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
