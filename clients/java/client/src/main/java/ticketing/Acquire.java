package ticketing;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** An acquire. It is sent again only if the server certainly did not accept it or has withdrawn it. */
final class Acquire {
    /** Receives the result: exactly one of {@link #granted()} and {@link #failed}, unless the call is abandoned. */
    interface Listener {
        /** The acquire no longer counts as pending. Called at least once. */
        void finished();

        /** The lock waits to be claimed. */
        void granted();

        void failed(TicketingException failure);
    }

    private enum Phase {
        /** A connection has the request. */
        ATTEMPTING,
        /** The caller has the result. A late grant is released. */
        DONE,
        /** The grant is on its way to the caller. */
        GRANTED,
        /** The next attempt follows after a pause. */
        PAUSING,
        /** The connection was lost. The request can be sent again once it is withdrawn. */
        WITHDRAWING
    }

    private final Router router;
    private final Timers timers;
    private final Releaser releaser;
    private final List<byte[]> keys;
    private final AcquireOptions options;
    private final Listener listener;
    private final long begunAt = System.nanoTime();
    private final long deadline;

    // Guarded by this. Releases and withdrawals also begin under this lock, so that closing waits for them.
    private Phase phase = Phase.PAUSING;
    private long retryPause = Limits.RETRY_PAUSE_MIN.toNanos();
    private boolean everUsable;
    private boolean leaderless;
    private Attempt attempt;
    private Grant grant;
    private Timers.Timer timer;

    Acquire(
            Router router,
            Timers timers,
            Releaser releaser,
            List<byte[]> keys,
            AcquireOptions options,
            Listener listener) {
        this.router = router;
        this.timers = timers;
        this.releaser = releaser;
        this.keys = keys;
        this.options = options;
        this.listener = listener;
        long wait = options.waitSeconds() == 0 ? Limits.IMMEDIATE.toNanos() : options.waitSeconds() * 1_000_000_000L;
        this.deadline = begunAt + wait;
    }

    long begunAt() {
        return begunAt;
    }

    /** Starts the next attempt. */
    void step() {
        Connection connection;
        Attempt next = null;
        TicketingException failure = null;
        synchronized (this) {
            if (phase != Phase.PAUSING) {
                return;
            }
            connection = router.choose(List.of());
            if (connection == null || System.nanoTime() - deadline >= 0) {
                failure = pauseOrFail();
            } else {
                everUsable = true;
                phase = Phase.ATTEMPTING;
                next = new Attempt(connection);
                attempt = next;
                arm(deadline - System.nanoTime(), this::check);
            }
        }
        if (next != null) {
            connection.submit(next);
        } else if (failure != null) {
            fail(failure);
        }
    }

    /**
     * Returns the lock, or {@code null} if the call was cancelled after the grant.
     *
     * @throws TicketingException.InsufficientLease if too little time is left now; the lock is being released
     */
    synchronized Grant claim() {
        if (phase != Phase.GRANTED) {
            return null;
        }
        phase = Phase.DONE;
        long left = grant.validBefore() - System.nanoTime();
        if (left <= 0 || left < options.budget().toNanos()) {
            releaser.release(grant);
            throw new TicketingException.InsufficientLease();
        }
        return grant;
    }

    /** Ends the acquire with one of two failures. If the request may have been sent, it is withdrawn. */
    void cancel(TicketingException unsent, TicketingException maybeSent) {
        TicketingException failure = maybeSent;
        synchronized (this) {
            switch (phase) {
                case ATTEMPTING -> {
                    if (attempt.recall()) {
                        failure = unsent;
                        listener.finished();
                    } else {
                        withdraw();
                    }
                }
                case DONE -> {
                    return;
                }
                case GRANTED -> releaser.release(grant);
                case PAUSING -> {
                    failure = unsent;
                    listener.finished();
                }
                case WITHDRAWING -> listener.finished();
            }
            done();
        }
        listener.failed(failure);
    }

    /** Withdraws the sent request over its own connection. */
    private void withdraw() {
        releaser.withdraw(attempt);
        // An older server keeps the request in its queue, so it counts until it ends.
        if (attempt.session().confirmsWithdrawals()) {
            listener.finished();
        }
    }

    /** Runs when the wait or the time for an answer may be over. */
    private void check() {
        TicketingException failure = null;
        synchronized (this) {
            if (phase != Phase.ATTEMPTING) {
                return;
            }
            long now = System.nanoTime();
            if (attempt.state() == Request.State.SENT) {
                if (attempt.graceEnd() - now > 0) {
                    arm(attempt.graceEnd() - now, this::check);
                    return;
                }
                done();
                withdraw();
            } else if (deadline - now <= 0 && attempt.recall()) {
                done();
                failure = waitOver();
            } else {
                arm(Math.max(deadline - now, Limits.RETRY_PAUSE_MIN.toNanos()), this::check);
                return;
            }
        }
        if (failure != null) {
            fail(failure);
            return;
        }
        attempt.session().stopIfSilentSince(attempt.sentAt());
        listener.failed(new TicketingException.Indeterminate());
    }

    /** Withdraws a request whose connection has ended. */
    private void withdrawLost(Attempt lost) {
        CompletableFuture<ReleaseOutcome> withdrawal;
        synchronized (this) {
            long end = lost.graceEnd();
            if (phase == Phase.DONE) {
                listener.finished();
                end = System.nanoTime() + Limits.RELEASE_WINDOW.toNanos();
            } else {
                phase = Phase.WITHDRAWING;
            }
            withdrawal = releaser.withdrawLost(lost, end);
        }
        withdrawal.whenComplete((outcome, failure) -> withdrawn(outcome == ReleaseOutcome.RELEASED));
    }

    /** Runs when the withdrawal of a lost request has ended. */
    private void withdrawn(boolean confirmed) {
        TicketingException failure;
        synchronized (this) {
            if (phase != Phase.WITHDRAWING) {
                return;
            }
            if (confirmed) {
                failure = retryOrFail();
            } else {
                done();
                failure = new TicketingException.Indeterminate();
            }
        }
        if (failure != null) {
            fail(failure);
        }
    }

    private void ended(Request.End end, Reply reply) {
        boolean granted = end == Request.End.ANSWERED && reply.grants();
        TicketingException failure = null;
        synchronized (this) {
            if (phase == Phase.DONE) {
                if (granted) {
                    releaser.release(grantOf(reply));
                }
                listener.finished();
                return;
            }
            if (granted) {
                done();
                phase = Phase.GRANTED;
                grant = grantOf(reply);
            } else {
                failure = end == Request.End.UNSENT ? retryOrFail() : refused(reply);
                if (failure == null) {
                    return;
                }
            }
        }
        if (granted) {
            listener.finished();
            listener.granted();
        } else {
            fail(failure);
        }
    }

    private Grant grantOf(Reply reply) {
        Session session = attempt.session();
        long validBefore = session.notGrantedAt(attempt) + options.leaseSeconds() * 1_000_000_000L;
        return new Grant(keys, reply.token(), session.receivedAt(), validBefore);
    }

    /** Handles a reply that does not grant the lock. Returns the failure, or {@code null} for another attempt. */
    private TicketingException refused(Reply reply) {
        if (reply.leaderless()) {
            leaderless = true;
            if (reply.op() != 'M') {
                router.forgetLeader(attempt.connection);
            }
            return pauseOrFail();
        }
        done();
        return switch (reply.op()) {
            case 'T' -> new TicketingException.Timeout();
            case 'B' -> new TicketingException.Busy();
            default -> new TicketingException.Rejected(reply.detail());
        };
    }

    /** Retries without a pause, because the server has no request. Returns the failure if the wait is over. */
    private TicketingException retryOrFail() {
        phase = Phase.PAUSING;
        if (System.nanoTime() - deadline >= 0) {
            done();
            return waitOver();
        }
        arm(0, this::step);
        return null;
    }

    /** Retries after a pause. Returns the failure if the wait is over. */
    private TicketingException pauseOrFail() {
        phase = Phase.PAUSING;
        long left = deadline - System.nanoTime();
        if (left <= 0) {
            done();
            return waitOver();
        }
        arm(Math.min(retryPause, left), this::step);
        retryPause = Math.min(retryPause * 2, Limits.RETRY_PAUSE_MAX.toNanos());
        return null;
    }

    private void arm(long nanos, Runnable task) {
        if (timer != null) {
            timer.cancel();
        }
        timer = timers.after(nanos, task);
    }

    private void done() {
        phase = Phase.DONE;
        if (timer != null) {
            timer.cancel();
        }
    }

    private void fail(TicketingException failure) {
        listener.finished();
        listener.failed(failure);
    }

    /** Returns the failure if the wait ends between attempts. */
    private TicketingException waitOver() {
        // Without a connection the last answer is out of date, and would hide the cause.
        if (leaderless && router.anyUsable()) {
            return new TicketingException.NoLeader();
        }
        if (everUsable && !leaderless) {
            return new TicketingException.Timeout();
        }
        if (router.refused()) {
            return new TicketingException.Unauthorized();
        }
        return new TicketingException.NotConnected(router.lastFailure());
    }

    private final class Attempt extends Request {
        final Connection connection;
        private volatile int waitSent;

        Attempt(Connection connection) {
            super(Acquire.this.keys.size() == 1 ? RequestKind.ACQUIRE : RequestKind.ACQUIRE_SET);
            this.connection = connection;
        }

        /**
         * Rounds the remaining wait up, because 0 would be an immediate try. The call may have begun after {@code now}.
         */
        @Override
        void encode(ByteBuffer batch, long requestId, long now) {
            if (options.waitSeconds() != 0) {
                long left = Math.max(1, (deadline - now + 999_999_999L) / 1_000_000_000L);
                waitSent = (int) Math.min(left, options.waitSeconds());
            }
            Frames.acquire(batch, requestId, waitSent, options.leaseSeconds(), keys);
        }

        long graceEnd() {
            return sentAt() + waitSent * 1_000_000_000L + Limits.ANSWER_GRACE.toNanos();
        }

        @Override
        protected void ended(End end, Reply reply) {
            if (end == End.LOST) {
                withdrawLost(this);
            } else {
                Acquire.this.ended(end, reply);
            }
        }
    }
}
