package ticketing;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;

/** The long holds of a broker. They do not refer to their tickets, so the garbage collector still finds those. */
final class Holds {
    /** A renewal never goes on in the background. */
    private static final Semaphore NO_PERMITS = new Semaphore(0);

    private final Router router;
    private final Timers timers;
    private final Map<Grant, Hold> running = new ConcurrentHashMap<>();

    private volatile boolean closed;

    Holds(Router router, Timers timers) {
        this.router = router;
        this.timers = timers;
    }

    /** Adds a hold, which can be stopped from now on. It sends nothing before {@link Hold#begin()}. */
    Hold add(LongGrant grant) {
        Hold hold = new Hold(grant);
        running.put(grant, hold);
        if (closed) {
            // close() may have stopped the others before this one was added.
            hold.stop();
        }
        return hold;
    }

    void stop(LongGrant grant) {
        Hold hold = running.get(grant);
        if (hold != null) {
            hold.stop();
        }
    }

    /** See {@link ticketing.internal.Renewals#renewNow}. */
    boolean renewNow(Grant grant) {
        Hold hold = running.get(grant);
        boolean isConfirmed = hold == null || hold.renewNow();
        if (closed) {
            throw new TicketingException.Closed();
        }
        return isConfirmed && grant.left() > 0;
    }

    void close() {
        closed = true;
        running.values().forEach(Hold::stop);
    }

    /** The renewals of one grant, one at a time. */
    final class Hold {
        private final LongGrant grant;

        // Guarded by this.
        private boolean stopped;
        private Release renewal;
        private Timers.Timer timer;
        /** Tells the callers of {@link #renewNow} whether the server has confirmed the latest renewal. */
        private CompletableFuture<Boolean> confirmed = CompletableFuture.completedFuture(true);

        private Hold(LongGrant grant) {
            this.grant = grant;
        }

        /** Sends the first renewal. The future tells its answer; it may never complete if the hold is stopped. */
        CompletableFuture<ReleaseOutcome> begin() {
            LongGrant.Moment begun = grant.now();
            long deadline = begun.at() + Limits.RELEASE_WINDOW.toNanos();
            return send(new Renewal(RequestKind.FIRST_RESTART, deadline), begun);
        }

        /** Replaces a renewal that is under way, because its lease would count from before this call. */
        private boolean renewNow() {
            Blocking blocking = new Blocking();
            CompletableFuture<Boolean> answer;
            synchronized (this) {
                cancelRenewal();
                if (!stopped && confirmed.isDone()) {
                    confirmed = new CompletableFuture<>();
                }
                answer = confirmed.thenApplyAsync(isConfirmed -> isConfirmed, blocking);
            }
            next();

            long bound = grant.validBefore() + Limits.CALLER_MARGIN.toNanos();
            String interrupted = "interrupted while waiting for the renewal; it continues in the background";
            return blocking.await(answer, bound, TicketingException.LeaseEnded::new, interrupted);
        }

        private void next() {
            send(new Renewal(RequestKind.RESTART, grant.validBefore()), grant.now());
        }

        private CompletableFuture<ReleaseOutcome> send(Renewal next, LongGrant.Moment begun) {
            synchronized (this) {
                if (stopped) {
                    return next.result;
                }
                cancelRenewal();
                renewal = next;
            }

            CompletableFuture<ReleaseOutcome> handled =
                    next.result.whenComplete((outcome, failure) -> ended(next, begun, outcome));
            next.step();
            return handled;
        }

        /** The outcome is {@code null} after a failure. */
        private void ended(Renewal ended, LongGrant.Moment begun, ReleaseOutcome outcome) {
            synchronized (this) {
                if (stopped || ended != renewal) {
                    return;
                }

                boolean needsAnother = outcome == ReleaseOutcome.RELEASED && grant.renewed(begun);
                confirmed.complete(outcome == ReleaseOutcome.RELEASED);
                if (needsAnother) {
                    long due = begun.at() + grant.leaseNanos() / Limits.RESTARTS_PER_LEASE;
                    timer = timers.after(due - System.nanoTime(), this::next);
                    return;
                }

                stop();
            }

            if (outcome == ReleaseOutcome.NOT_HELD && !ended.first) {
                grant.lose();
            }
        }

        private synchronized void stop() {
            stopped = true;
            running.remove(grant);
            cancelRenewal();
            confirmed.complete(false);
        }

        /** Cancels the renewal that is under way or scheduled. */
        private synchronized void cancelRenewal() {
            if (renewal != null) {
                renewal.stop();
                renewal = null;
            }
            if (timer != null) {
                timer.cancel();
            }
        }

        /** It is sent like a release, and {@code RELEASED} confirms it. */
        private final class Renewal extends Release {
            private final boolean first;

            Renewal(RequestKind kind, long deadline) {
                super(router, timers, NO_PERMITS, kind, Frames.restartKeys(grant.keys()), grant.token(), deadline);
                this.first = kind == RequestKind.FIRST_RESTART;
            }

            /** A suspension moves the end of the lease. */
            @Override
            long deadline() {
                return first ? super.deadline() : grant.validBefore();
            }
        }
    }
}
