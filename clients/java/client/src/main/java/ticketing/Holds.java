package ticketing;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;

/** Renews a broker's long holds. It keeps no reference to tickets, so a dropped ticket can be garbage-collected. */
final class Holds {
    /** An empty pool of background-retry permits, so that a renewal isn't retried after its deadline. */
    private static final Semaphore NO_PERMITS = new Semaphore(0);

    private final Router router;
    private final Timers timers;
    private final Map<Grant, Hold> running = new ConcurrentHashMap<>();

    private volatile boolean closed;

    Holds(Router router, Timers timers) {
        this.router = router;
        this.timers = timers;
    }

    /** Registers a hold, so that it can be stopped. No renewal is sent until {@link Hold#begin()} is called. */
    Hold add(LongGrant grant) {
        Hold hold = new Hold(grant);
        running.put(grant, hold);
        if (closed) {
            // A concurrent close() may have missed this hold.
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

    /** Sends the renewals of one grant, one at a time. */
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

        /** Sends the first renewal, and returns its outcome. The future may never complete if the hold is stopped. */
        CompletableFuture<ReleaseOutcome> begin() {
            LongGrant.Moment begun = grant.now();
            long deadline = begun.at() + Limits.RELEASE_WINDOW.toNanos();
            return send(new Renewal(RequestKind.FIRST_RESTART, deadline), begun);
        }

        /**
         * Sends a renewal, waits, and returns whether it was confirmed. Any renewal in progress is replaced, because
         * its lease would count from before this call.
         */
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
            return blocking.await(answer, bound, grant::leaseEnded, interrupted);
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

        /** Schedules the next renewal or stops the hold. {@code outcome} is {@code null} after an exception. */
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

        /** A renewal is sent and retried like a release. The outcome {@code RELEASED} means that it succeeded. */
        private final class Renewal extends Release {
            private final boolean first;

            Renewal(RequestKind kind, long deadline) {
                super(router, timers, NO_PERMITS, kind, Frames.restartKeys(grant.keys()), grant.token(), deadline);
                this.first = kind == RequestKind.FIRST_RESTART;
            }

            /**
             * Renewals after the first are retried until the lease ends. The lease's end is read each time, because it
             * moves if the machine is suspended.
             */
            @Override
            long deadline() {
                return first ? super.deadline() : grant.validBefore();
            }
        }
    }
}
