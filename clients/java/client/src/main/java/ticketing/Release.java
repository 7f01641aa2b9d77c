package ticketing;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;

/**
 * A release or a withdrawal. It is sent until the server gives a definite answer. At the deadline its result is a
 * failure, and it goes on slowly, because a server that comes back may still hold the lock.
 */
class Release {
    private enum Phase {
        AWAITED,
        /** The deadline has passed, and it has a permit to go on. */
        UNWANTED,
        OVER
    }

    final CompletableFuture<ReleaseOutcome> result = new CompletableFuture<>();

    private final Router router;
    private final Timers timers;
    private final Semaphore unwantedPermits;
    private final RequestKind kind;
    private final List<byte[]> keys;
    private final long token;
    private volatile long deadline;

    // Guarded by this.
    private Phase phase = Phase.AWAITED;
    private long retryPause = Limits.RETRY_PAUSE_MIN.toNanos();
    /** Connections with an unanswered attempt of this release. */
    private final List<Connection> silent = new ArrayList<>(1);

    private Connection last;
    private int attempt;
    /** The attempts that a server may have carried out, or still may. */
    private int openAttempts;

    private long lastStepAt;
    private Timers.Timer timer;

    Release(
            Router router,
            Timers timers,
            Semaphore unwantedPermits,
            RequestKind kind,
            List<byte[]> keys,
            long token,
            long deadline) {
        this.unwantedPermits = unwantedPermits;
        this.router = router;
        this.timers = timers;
        this.kind = kind;
        this.keys = keys;
        this.token = token;
        this.deadline = deadline;
    }

    long deadline() {
        return deadline;
    }

    /** Sends the release if a connection is usable, and schedules the next attempt. */
    void step() {
        long now = System.nanoTime();
        if (now - deadline() >= 0 && expire()) {
            return;
        }
        Connection connection;
        Attempt request;
        synchronized (this) {
            // Of the time before the deadline, only the last 5 s count, because a caller may have waited for days.
            long age = now - deadline + Limits.RELEASE_WINDOW.toNanos();
            if (phase == Phase.UNWANTED && attempt > 0 && age >= Limits.UNWANTED_WINDOW.toNanos()) {
                stop();
            }
            if (phase == Phase.OVER) {
                return;
            }
            connection = router.choose(silent);
            if (last != null && silent.contains(connection)) {
                // No connection has answered: avoid only the last one.
                connection = router.choose(List.of(last));
            }
            last = connection;
            lastStepAt = now;
            request = new Attempt(++attempt, connection);
            arm(connection == null ? nextPause() : Limits.RELEASE_ATTEMPT.toNanos(), now);
            if (connection != null) {
                silent.add(connection);
                openAttempts++;
            }
        }
        if (connection != null) {
            connection.submit(request);
        }
    }

    /** Moves a distant deadline to 5 s from now, because the caller has stopped waiting. */
    void expireSoon() {
        long now = System.nanoTime();
        deadline = now + Math.min(deadline - now, Limits.RELEASE_WINDOW.toNanos());
    }

    /** Fails the result, and goes on if the broker has room for that. Returns false if this has happened before. */
    boolean expire() {
        synchronized (this) {
            if (phase != Phase.AWAITED) {
                return false;
            }
            if (unwantedPermits.tryAcquire()) {
                phase = Phase.UNWANTED;
                long now = System.nanoTime();
                arm(silent.contains(last) ? lastStepAt + Limits.RELEASE_ATTEMPT.toNanos() - now : nextPause(), now);
            } else {
                stop();
            }
        }
        result.completeExceptionally(new TicketingException.ReleaseUnconfirmed());
        return true;
    }

    /** Whether an attempt may have freed the lock without an answer that says so. */
    synchronized boolean mayHaveReleased() {
        return openAttempts > 0;
    }

    /** Sends no more attempts. */
    synchronized void stop() {
        if (phase == Phase.UNWANTED) {
            unwantedPermits.release();
        }
        phase = Phase.OVER;
        if (timer != null) {
            timer.cancel();
        }
    }

    private long nextPause() {
        if (phase == Phase.UNWANTED) {
            return Limits.UNWANTED_PAUSE.toNanos();
        }
        long pause = retryPause;
        retryPause = Math.min(pause * 2, Limits.RETRY_PAUSE_MAX.toNanos());
        return pause;
    }

    private void arm(long nanos, long now) {
        if (timer != null) {
            timer.cancel();
        }
        timer = timers.after(phase == Phase.AWAITED ? Math.min(nanos, deadline() - now) : nanos, this::step);
    }

    private synchronized void attemptFailed(Attempt failed) {
        silent.remove(failed.connection);
        // After the failure of an earlier attempt, the latest one may still be answered.
        if (failed.number == attempt && phase != Phase.OVER) {
            arm(nextPause(), System.nanoTime());
        }
    }

    private synchronized void attemptSettled() {
        openAttempts--;
    }

    private void complete(Reply reply) {
        stop();
        switch (reply.op()) {
            case 'R', 'G' -> result.complete(ReleaseOutcome.RELEASED);
            case 'N' -> result.complete(ReleaseOutcome.NOT_HELD);
            default -> result.completeExceptionally(TicketingException.Rejected.of(reply.detail(), keys));
        }
    }

    private final class Attempt extends Request {
        private final int number;
        private final Connection connection;

        Attempt(int number, Connection connection) {
            super(Release.this.kind);
            this.number = number;
            this.connection = connection;
        }

        @Override
        void encode(ByteBuffer batch, long requestId, long now) {
            Frames.release(batch, requestId, token, keys);
        }

        @Override
        protected void ended(End end, Reply reply) {
            // A late R or G stays open, because it explains the N that may have overtaken it.
            if (end == End.UNSENT || end == End.ANSWERED && "RGI".indexOf(reply.op()) < 0) {
                attemptSettled();
            }
            if (end == End.ANSWERED && !reply.undecided()) {
                complete(reply);
            } else {
                attemptFailed(this);
            }
        }
    }
}
