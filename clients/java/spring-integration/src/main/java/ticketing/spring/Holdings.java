package ticketing.spring;

import java.time.Duration;
import java.util.Collections;
import java.util.ConcurrentModificationException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;

/** Tracks the locks that each thread holds. There is no local lock: threads compete for a key at the server. */
final class Holdings {
    /** The wait, in nanoseconds, of a call that has no timeout. */
    static final long FOR_EVER = Long.MAX_VALUE;

    static final Duration LEASE_DEFAULT = Duration.ofSeconds(30);

    /** The longest wait of one acquire. */
    static final Duration WAIT_MAX = Duration.ofDays(7);

    /** The largest {@code holdMax} that the client accepts. */
    private static final Duration HOLD_MAX = Duration.ofDays(30);

    private final Duration lease;
    private final Duration holdMax;
    /**
     * How long a key may be held: {@code holdMax} plus one lease for a leader to step down, up to {@link #HOLD_MAX}.
     */
    private final Duration keyHoldMax;

    private final Acquirer acquirer;
    private final ThreadLocal<Map<String, Holding>> ofThread = ThreadLocal.withInitial(HashMap::new);
    /**
     * The last lock that this thread unlocked after a refused re-entry. Its key may still be held: see {@link Holding}.
     */
    private final ThreadLocal<Holding> outgoing = new ThreadLocal<>();

    private volatile boolean renewsByItself;

    Holdings(Broker broker, Duration lease, Duration holdMax, Duration waitMax) {
        // Throws InvalidInput if lease or holdMax is out of range.
        AcquireOptions.of(Duration.ZERO, lease).withHoldMax(holdMax);

        this.lease = lease;
        this.holdMax = holdMax;
        this.keyHoldMax = Collections.min(List.of(holdMax.plus(lease), HOLD_MAX));
        this.acquirer = new Acquirer(broker, lease, keyHoldMax, waitMax);
    }

    void renewByItself(boolean renews) {
        renewsByItself = renews;
    }

    Holding own(String key) {
        Holding holding = ofThread.get().get(key);
        if (holding == null) {
            throw new IllegalStateException("this thread does not hold the lock " + key + "; lock it first");
        }
        return holding;
    }

    boolean enterInterruptibly(String key, long waitNanos, Duration ttl) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }

        try {
            return enter(key, waitNanos, ttl, true);
        } catch (TicketingException.Cancelled cancelled) {
            Thread.interrupted();
            throw new InterruptedException("interrupted while waiting for the lock " + key);
        }
    }

    /**
     * Acquires or re-enters a lock. Returns false if the wait times out, and throws if this thread has lost the lock
     * but not yet unlocked it. {@code ttl} is {@code null} for no time to live.
     */
    boolean enter(String key, long waitNanos, Duration ttl, boolean interruptible) {
        if (ttl != null && (ttl.isNegative() || ttl.isZero() || ttl.compareTo(holdMax) > 0)) {
            throw new IllegalArgumentException(
                    "time to live " + ttl + ": it must be above 0, and at most the registry's holdMax of " + holdMax);
        }

        Holding holding = ofThread.get().get(key);
        if (holding != null && holding.isHeld()) {
            holding.reenter(renewsByItself ? null : ttl);
            return true;
        }
        if (holding != null) {
            // Throwing makes Spring's leader election unlock. If we returned false, it would never unlock, and so could
            // never lead again.
            holding.refuse();
            throw ended(key);
        }

        Holding left = outgoing.get();
        if (left != null && left.hasKey(key)) {
            outgoing.remove();
            left.freeKey();
        }

        long wait = Math.max(0, waitNanos);
        boolean isUrgent = wait == 0 || !ofThread.get().isEmpty();
        Ticket ticket = interruptible
                ? acquirer.acquire(key, wait, isUrgent)
                : acquirer.acquireUninterruptibly(key, wait, isUrgent);
        if (ticket != null) {
            ofThread.get().put(key, Holding.begin(ticket, lease, keyHoldMax.minus(lease), renewsByItself ? null : ttl));
        }
        return ticket != null;
    }

    /** Undoes one {@link #enter}. The outermost call releases the lock, and throws if the lock had already ended. */
    void leave(String key) {
        Holding holding = own(key);
        if (holding.leave() > 0) {
            return;
        }

        ofThread.get().remove(key);
        if (holding.wasRefused()) {
            outgoing.set(holding);
        }

        if (!holding.release()) {
            throw ended(key);
        }
    }

    void renew(String key, Duration ttl) {
        if (!own(key).renew(renewsByItself ? null : ttl)) {
            throw new IllegalStateException("cannot renew the lock " + key + ": it has ended, or the time to live "
                    + "goes beyond the registry's holdMax of " + holdMax);
        }
    }

    private static ConcurrentModificationException ended(String key) {
        return new ConcurrentModificationException("the lock " + key + " had ended before it was unlocked, "
                + "so another client may have held it meanwhile; check the data that it protects");
    }
}
