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
        /** The lock is granted, and the first restart of its long hold is under way. */
        CONFIRMING,
        /** The caller has the result. A late grant is released. */
        DONE,
        /** The grant is on its way to the caller. */
        GRANTED,
        /** The next attempt follows when it is the turn of this call in the line. */
        PAUSING,
        /** The connection was lost. The request can be sent again once it is withdrawn. */
        WITHDRAWING
    }

    private final Router router;
    private final Timers timers;
    private final Releaser releaser;
    private final WaitWarnings warnings;
    private final List<byte[]> keys;
    private final AcquireOptions options;
    private final Listener listener;
    private final long begunAt = System.nanoTime();
    private final long deadline;
    private final long number;

    /** When the request was first sent, as its notes say; 0 before that, and for wait 0. */
    private volatile long first;

    // Guarded by this. Releases and withdrawals also begin under this lock, so that closing waits for them.
    private Phase phase = Phase.PAUSING;
    private long retryPause = Limits.RETRY_PAUSE_MIN.toNanos();
    private boolean everUsable;
    /** The last answer, if it was {@code M}, {@code NoLeader} or {@code NotActive}, or in a long wait {@code B}. */
    private Reply refusal;
    /** The reason if the last attempt was lost with a silent connection. */
    private String silence;
    /** When a server last had a long wait in its queue, or when the call began. */
    private long takenAt = begunAt;

    private Line.Place place;
    private Attempt attempt;
    private Release withdrawal;
    private Grant grant;
    private Timers.Timer timer;

    Acquire(
            Router router,
            Timers timers,
            Releaser releaser,
            WaitWarnings warnings,
            List<byte[]> keys,
            AcquireOptions options,
            Listener listener) {
        this.router = router;
        this.timers = timers;
        this.releaser = releaser;
        this.warnings = warnings;
        this.keys = keys;
        this.options = options;
        this.listener = listener;
        long wait = options.waitSeconds() == 0 ? Limits.IMMEDIATE.toNanos() : options.waitSeconds() * 1_000_000_000L;
        this.deadline = begunAt + wait;
        this.number = router.line.nextNumber();
    }

    long begunAt() {
        return begunAt;
    }

    /** When the call has ended at the latest, if the threads of the broker do their work. */
    long bound() {
        long firstRestart = options.holdSeconds() == 0 ? 0 : Limits.RELEASE_WINDOW.toNanos();
        return deadline + Limits.ANSWER_GRACE.toNanos() + firstRestart + Limits.CALLER_MARGIN.toNanos();
    }

    void begin() {
        Connection connection = router.line.bypass();
        if (connection != null) {
            send(connection);
            return;
        }
        synchronized (this) {
            if (phase == Phase.PAUSING) {
                place = router.line.join(number, this::send);
                arm(deadline - System.nanoTime());
            }
        }
    }

    /** Starts the next attempt. */
    private void send(Connection connection) {
        Attempt next = null;
        TicketingException failure = null;
        synchronized (this) {
            if (phase != Phase.PAUSING) {
                return;
            }
            place = null;
            long left = deadline - System.nanoTime();
            if (left <= 0) {
                done();
                failure = waitOver();
            } else {
                everUsable = true;
                phase = Phase.ATTEMPTING;
                next = new Attempt();
                attempt = next;
                arm(left);
            }
        }
        if (next != null) {
            connection.submit(next);
        } else {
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
        long left = grant.left();
        if (left <= 0 || left < options.budget().toNanos()) {
            releaser.release(grant);
            throw new TicketingException.InsufficientLease(options.budget());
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
                case CONFIRMING -> {
                    releaser.release(grant);
                    listener.finished();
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
        attempt.handled = new CompletableFuture<>();
        releaser.withdraw(attempt, attempt.handled);
        listener.finished();
    }

    /** Ends a long wait whose token is refused, because it would otherwise try for days. Warns of other obstacles. */
    private void checkLongWait() {
        TicketingException failure = null;
        synchronized (this) {
            boolean needsConnection = phase == Phase.PAUSING || phase == Phase.WITHDRAWING;
            if (needsConnection && router.refused() && !router.anyUsable()) {
                failure = phase == Phase.PAUSING ? router.unauthorized() : new TicketingException.Indeterminate();
                done();
            } else if (phase == Phase.WITHDRAWING) {
                arm(Limits.TOKEN_CHECK_PAUSE.toNanos());
                warnIfUntaken();
            } else if (needsConnection && !router.anyUsable()) {
                warnIfUntaken();
            }
        }
        if (failure != null) {
            fail(failure);
        } else {
            check();
        }
    }

    /** Runs when the wait or the time for an answer may be over. */
    private void check() {
        TicketingException failure = null;
        synchronized (this) {
            if (phase != Phase.ATTEMPTING && phase != Phase.PAUSING) {
                return;
            }
            long now = System.nanoTime();
            if (phase == Phase.ATTEMPTING && attempt.state() == Request.State.SENT) {
                if (attempt.graceEnd() - now > 0) {
                    arm(attempt.graceEnd() - now);
                    return;
                }
                done();
                withdraw();
            } else if (deadline - now <= 0 && (phase == Phase.PAUSING || attempt.recall())) {
                done();
                failure = waitOver();
            } else {
                arm(Math.max(deadline - now, Limits.RETRY_PAUSE_MIN.toNanos()));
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
        Release begun;
        boolean isLate;
        synchronized (this) {
            long end = lost.graceEnd();
            // A process that was paused may only find the loss after the grace. The key may have been granted to it.
            isLate = phase != Phase.DONE && System.nanoTime() - end >= 0;
            if (isLate) {
                done();
                listener.finished();
            }

            if (phase == Phase.DONE) {
                end = System.nanoTime() + Limits.RELEASE_WINDOW.toNanos();
            } else {
                phase = Phase.WITHDRAWING;
                silence = lost.session().silence();
                if (options.isLongWait()) {
                    arm(Limits.TOKEN_CHECK_PAUSE.toNanos());
                    refusedOrLost();
                }
            }
            begun = releaser.withdrawLost(lost, end);
            withdrawal = begun;
        }

        if (isLate) {
            listener.failed(new TicketingException.Indeterminate());
        } else {
            begun.result.whenComplete((outcome, failure) -> withdrawn(outcome == ReleaseOutcome.RELEASED));
        }
    }

    /** Runs when the withdrawal of a lost request has ended. */
    private void withdrawn(boolean confirmed) {
        TicketingException failure;
        synchronized (this) {
            if (phase != Phase.WITHDRAWING) {
                return;
            }
            if (confirmed) {
                failure = retryOrFail(0);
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
        Holds.Hold hold = null;
        TicketingException failure = null;
        synchronized (this) {
            if (phase == Phase.DONE) {
                if (granted) {
                    releaser.release(grantOf(reply));
                }
                return;
            }
            if (granted) {
                done();
                phase = Phase.GRANTED;
                grant = grantOf(reply);
                if (options.holdSeconds() != 0) {
                    LongGrant held = new LongGrant(grant, options);
                    phase = Phase.CONFIRMING;
                    grant = held;
                    hold = releaser.holds.add(held);
                }
            } else {
                failure = end == Request.End.UNSENT ? retryOrFail(0) : refused(reply);
                if (failure == null) {
                    return;
                }
            }
        }
        if (hold != null) {
            hold.begin().whenComplete(this::firstRestartEnded);
        } else if (granted) {
            listener.finished();
            listener.granted();
        } else {
            fail(failure);
        }
    }

    private void firstRestartEnded(ReleaseOutcome outcome, Throwable failure) {
        boolean confirmed = outcome == ReleaseOutcome.RELEASED;
        synchronized (this) {
            if (phase != Phase.CONFIRMING) {
                return;
            }
            phase = confirmed ? Phase.GRANTED : Phase.DONE;
            if (!confirmed) {
                releaser.release(grant);
            }
        }
        if (confirmed) {
            listener.finished();
            listener.granted();
        } else if (outcome == ReleaseOutcome.NOT_HELD) {
            fail(new TicketingException.InsufficientLease(options.budget()));
        } else if (failure.getCause() instanceof TicketingException.Rejected) {
            fail(new TicketingException.HoldRefused());
        } else {
            fail(new TicketingException.Indeterminate());
        }
    }

    private Grant grantOf(Reply reply) {
        return attempt.session().grant(attempt, keys, reply.token(), options.leaseSeconds());
    }

    /** Handles a reply that does not grant the lock. Returns the failure, or {@code null} for another attempt. */
    private TicketingException refused(Reply reply) {
        silence = null;
        if (reply.op() == 'T' && options.isLongWait()) {
            refusal = null;
            takenAt = System.nanoTime();
            retryPause = Limits.RETRY_PAUSE_MIN.toNanos();
            return retryOrFail(0);
        }
        if (reply.leaderless() || reply.op() == 'B' && options.isLongWait() && attempt.isResent) {
            refusal = reply;
            if (options.isLongWait()) {
                refusedOrLost();
            }
            long pause = retryPause;
            retryPause = Math.min(pause * 2, Limits.RETRY_PAUSE_MAX.toNanos());
            return retryOrFail(pause);
        }
        done();
        return switch (reply.op()) {
            case 'T' -> new TicketingException.Timeout(keys);
            case 'B' -> new TicketingException.Busy(keys);
            default -> TicketingException.Rejected.of(reply.detail(), keys);
        };
    }

    /** Notes that an attempt of a long wait has ended without a grant or a timeout. */
    private void refusedOrLost() {
        long now = System.nanoTime();
        if (now - attempt.sentAt() >= Limits.TAKEN_AFTER.toNanos()) {
            takenAt = now;
        } else {
            warnIfUntaken();
        }
    }

    /** A call whose wait is over needs no warning, because it is about to fail. */
    private void warnIfUntaken() {
        long now = System.nanoTime();
        if (deadline - now > 0) {
            warnings.untaken(keys, takenAt, now, this::obstacle);
        }
    }

    /** Why no server takes the request at present. */
    private TicketingException obstacle() {
        if (!router.anyUsable()) {
            return router.notConnected();
        }
        String unreachable = router.unreachableLeader();
        if (unreachable != null) {
            return new TicketingException.NotConnected(unreachable);
        }
        boolean busy = refusal != null && refusal.op() == 'B';
        return busy ? new TicketingException.Busy() : new TicketingException.NoLeader();
    }

    /** Retries after the pause, because the server has no request. Returns the failure if the wait is over. */
    private TicketingException retryOrFail(long pauseNanos) {
        phase = Phase.PAUSING;
        long left = deadline - System.nanoTime();
        if (left <= 0) {
            done();
            return waitOver();
        }
        place = router.line.rejoin(number, pauseNanos, this::send);
        arm(left);
        return null;
    }

    private void arm(long nanos) {
        if (timer != null) {
            timer.cancel();
        }
        timer = options.isLongWait()
                ? timers.after(Math.min(nanos, Limits.TOKEN_CHECK_PAUSE.toNanos()), this::checkLongWait)
                : timers.after(nanos, this::check);
    }

    private void done() {
        if (phase == Phase.WITHDRAWING && options.isLongWait()) {
            withdrawal.expireSoon();
        }
        phase = Phase.DONE;
        if (place != null) {
            router.line.leave(place);
        }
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
        if (silence != null) {
            return new TicketingException.NotConnected(silence);
        }
        if (everUsable && refusal == null) {
            return new TicketingException.Timeout(keys);
        }
        if (refusal != null && refusal.op() == 'B') {
            return new TicketingException.Busy(keys);
        }
        // Without a connection the last answer is out of date, and would hide the cause.
        boolean answerCounts = refusal != null && router.anyUsable();
        if (!answerCounts && router.refused()) {
            return router.unauthorized();
        }
        if (refusal != null && refusal.op() == 'M' && refusal.detail() != Reply.NO_SLOT) {
            String reason = router.unreachable(refusal.detail());
            if (reason != null) {
                return new TicketingException.NotConnected(reason);
            }
        }
        return answerCounts ? new TicketingException.NoLeader() : router.notConnected();
    }

    private final class Attempt extends Request {
        private volatile int waitSent;
        private volatile boolean isResent;
        /** Completes once this attempt's end has been handled. {@code null} unless {@link #withdraw()} has run. */
        private volatile CompletableFuture<Void> handled;

        Attempt() {
            super(Acquire.this.keys.size() == 1 ? RequestKind.ACQUIRE : RequestKind.ACQUIRE_SET);
        }

        @Override
        Request note() {
            return first == 0 ? null : router.notes.note(first);
        }

        /**
         * Rounds the remaining wait up, because 0 would be an immediate try. The call may have begun after {@code now}.
         */
        @Override
        void encode(ByteBuffer batch, long requestId, long now) {
            if (options.waitSeconds() != 0) {
                long left = Math.max(1, (deadline - now + 999_999_999L) / 1_000_000_000L);
                waitSent = (int) Math.min(left, Math.min(options.waitSeconds(), Limits.WAIT_SECONDS_MAX));
                isResent = first != 0;
                if (!isResent) {
                    first = router.notes.first(now);
                }
            }
            Frames.acquire(batch, requestId, waitSent, options.leaseSeconds(), keys);
        }

        long graceEnd() {
            long waitEnd = options.isLongWait() ? deadline : sentAt() + waitSent * 1_000_000_000L;
            return waitEnd + Limits.ANSWER_GRACE.toNanos();
        }

        @Override
        protected void ended(End end, Reply reply) {
            if (end == End.LOST) {
                withdrawLost(this);
            } else {
                Acquire.this.ended(end, reply);
            }

            if (handled != null) {
                handled.complete(null);
            }
        }
    }
}
