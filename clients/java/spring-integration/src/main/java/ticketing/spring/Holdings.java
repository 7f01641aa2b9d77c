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

/** Which locks each thread has taken. Threads of one process queue at the server like all others. */
final class Holdings {
    /** A wait in nanoseconds. */
    static final long FOR_EVER = Long.MAX_VALUE;

    static final Duration LEASE_DEFAULT = Duration.ofSeconds(30);

    /** The longest wait of one acquire. */
    static final Duration WAIT_MAX = Duration.ofDays(7);

    /** The longest hold of a broker. */
    private static final Duration HOLD_MAX = Duration.ofDays(30);

    private final Duration lease;
    private final Duration holdMax;
    /** One lease beyond the end of a lock, for its handover. */
    private final Duration keyHoldMax;

    private final Acquirer acquirer;
    private final ThreadLocal<Map<String, Holding>> ofThread = ThreadLocal.withInitial(HashMap::new);
    /** The last lock that the thread has left without freeing its key. */
    private final ThreadLocal<Holding> outgoing = new ThreadLocal<>();

    private volatile boolean renewsByItself;

    Holdings(Broker broker, Duration lease, Duration holdMax, Duration waitMax) {
        // Checks the times.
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

    /** Returns false after the wait. Throws if this thread has lost the lock. The time to live may be null. */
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
            // After false, Spring's leader election would never unlock, and so never lead again. Now it unlocks.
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

    /** Throws if the lock had ended before its release. */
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
