package ticketing;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * A grant whose lease is renewed. The clock is read, compared with the end and the end moved under one lock, so an
 * end that a reader has seen never comes back.
 */
final class LongGrant extends Grant {
    /** A time of {@link System#nanoTime()}, and the {@link WallClock#lead} then. */
    record Moment(long at, long wallLead) {}

    private final WallClock wallClock;
    private final long leaseNanos;
    private final long holdNanos;
    private final CompletableFuture<Void> lost = new CompletableFuture<>();

    // Guarded by this. Both are null until the first renewal is confirmed.
    private Grant lease;
    private Grant bound;

    LongGrant(Grant granted, AcquireOptions options) {
        super(granted);
        this.wallClock = granted.wallClock();
        this.leaseNanos = TimeUnit.SECONDS.toNanos(options.leaseSeconds());
        this.holdNanos = TimeUnit.SECONDS.toNanos(options.holdSeconds());
    }

    Moment now() {
        long now = System.nanoTime();
        return new Moment(now, wallClock.lead(now));
    }

    long leaseNanos() {
        return leaseNanos;
    }

    @Override
    synchronized long validBefore() {
        if (lease == null) {
            return super.validBefore();
        }

        long leaseEnd = lease.validBefore();
        long holdEnd = bound.validBefore();
        return leaseEnd - holdEnd < 0 ? leaseEnd : holdEnd;
    }

    @Override
    synchronized long left() {
        return super.left();
    }

    /** Counts the lease from the beginning of a confirmed renewal. Returns whether another one can move the end. */
    synchronized boolean renewed(Moment begun) {
        if (bound == null) {
            // No work has begun, so it does not matter whether the lease of the grant has passed.
            bound = until(begun.at() + holdNanos, begun.wallLead());
        } else if (left() <= 0) {
            return false;
        }

        lease = until(begun.at() + leaseNanos, begun.wallLead());
        return begun.at() + leaseNanos - bound.validBefore() < 0;
    }

    /** Ends the lease now, unless it has ended. */
    void lose() {
        synchronized (this) {
            if (left() > 0) {
                Moment now = now();
                lease = until(now.at(), now.wallLead());
            }
        }
        lost.complete(null);
    }

    /** Runs the action if a server says that the token no longer holds the lock. */
    void whenLost(Runnable action) {
        lost.thenRun(action);
    }

    private Grant until(long end, long wallLead) {
        return new Grant(keys(), token(), receivedAt(), end, wallClock, wallLead);
    }
}
