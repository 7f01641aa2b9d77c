package ticketing.spring;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import ticketing.Ticket;
import ticketing.TicketingException;

/**
 * A lock held by one thread, its owner. Other threads, such as timers, may end the lock.
 *
 * <p>In Spring's leader election, the leader only notices that its lock has ended when it re-enters the lock at its
 * next heartbeat. It then unlocks, is revoked, and tries to lock again. To keep two leaders from overlapping, a lock
 * that has been re-entered keeps its key after {@code holdMax}, until the owner locks again or one more lease has
 * passed.
 */
final class Holding {
    private static final String ENDED = "was lost or has reached holdMax";

    private final Ticket ticket;
    private final long holdEnd;
    /** Completes at {@code holdEnd}, or earlier if the lock ends or is released. */
    private final CompletableFuture<Void> bound = new CompletableFuture<>();

    // Only the owning thread uses these fields.
    private int entries = 1;
    private boolean refused;

    // Guarded by this.
    private boolean over;
    private boolean reentered;
    /**
     * Completes with true when the time to live runs out, or with false if the timer is stopped. It is {@code null} if
     * the lock has no time to live.
     */
    private CompletableFuture<Boolean> timer;

    private long timerEnd;

    private Holding(Ticket ticket, long holdEnd) {
        this.ticket = ticket;
        this.holdEnd = holdEnd;
    }

    /**
     * Starts tracking a lock. Call this right after the acquire, because {@code holdMax} is counted from the start of
     * the ticket's current lease.
     */
    static Holding begin(Ticket ticket, Duration lease, Duration holdMax, Duration ttl) {
        Holding holding = new Holding(ticket, ticket.validBeforeNanoTime() + holdMax.minus(lease).toNanos());
        holding.limit(ttl);

        holding.bound.completeOnTimeout(null, holding.holdEnd - System.nanoTime(), TimeUnit.NANOSECONDS)
                .thenRun(() -> holding.end(ENDED));
        ticket.leaseEnd().thenRun(() -> {
            holding.end(ENDED);
            holding.freeKey();
        });

        return holding;
    }

    long token() {
        return ticket.token();
    }

    synchronized boolean isHeld() {
        return !over && !ticket.remaining().isZero() && !isPastBound();
    }

    /** Records that the owner tried to re-enter the lock after it had ended. */
    void refuse() {
        refused = true;
    }

    /** Whether a re-entry was refused. If so, the key may stay held after {@link #release}, until {@link #freeKey}. */
    boolean wasRefused() {
        return refused;
    }

    boolean hasKey(String key) {
        return ticket.keys().contains(key);
    }

    void freeKey() {
        ticket.abandon();
    }

    /** Re-enters the lock. This may extend or remove the time to live, but won't shorten it for the outer caller. */
    synchronized void reenter(Duration ttl) {
        if (timer != null && (ttl == null || ttl.toNanos() > timerEnd - System.nanoTime())) {
            limit(ttl);
        }
        reentered = true;
        entries++;
    }

    /** Counts one unlock, and returns how many more are needed to release the lock. */
    int leave() {
        return --entries;
    }

    /**
     * Replaces the time to live, or removes it if {@code ttl} is {@code null}. Returns false if the lock has ended, or
     * if {@code ttl} goes beyond {@code holdMax}.
     */
    synchronized boolean renew(Duration ttl) {
        if (!isHeld() || ttl != null && ttl.compareTo(Duration.ofNanos(holdEnd - System.nanoTime())) > 0) {
            return false;
        }
        limit(ttl);
        return isHeld();
    }

    /**
     * Releases the lock and waits for the answer, even if the thread was interrupted. Returns false if the lock had
     * already ended.
     */
    boolean release() {
        if (!isHeld()) {
            end(ENDED);
            if (!refused) {
                freeKey();
            }
            return false;
        }
        if (!finish()) {
            freeKey();
            return false;
        }

        boolean interrupted = Thread.interrupted();
        try {
            ticket.release();
        } catch (TicketingException failure) {
            Log.write(System.Logger.Level.WARNING, ticket + " may not be released: " + failure.getMessage());
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }

        if (ticket.isLost()) {
            Log.write(System.Logger.Level.ERROR, ticket + " was no longer held when its release arrived");
            return false;
        }
        return true;
    }

    private synchronized void limit(Duration ttl) {
        if (timer != null && !timer.complete(false)) {
            // The previous time to live has just run out.
            end("has reached its time to live");
        }

        timer = ttl == null ? null : new CompletableFuture<>();
        if (timer != null) {
            timerEnd = System.nanoTime() + ttl.toNanos();
            timer.completeOnTimeout(true, ttl.toNanos(), TimeUnit.NANOSECONDS).thenAccept(ranOut -> {
                if (ranOut) {
                    end("has reached its time to live");
                }
            });
        }
    }

    /** Marks the lock as over and stops its timers. Returns false if it was already over. */
    private synchronized boolean finish() {
        boolean first = !over;
        over = true;
        bound.complete(null);
        if (timer != null) {
            timer.complete(false);
        }
        return first;
    }

    private void end(String what) {
        if (finish()) {
            if (!keepsKey()) {
                freeKey();
            }
            Log.write(System.Logger.Level.ERROR, ticket + " " + what + " while a thread used it");
        }
    }

    private synchronized boolean keepsKey() {
        return reentered && isPastBound();
    }

    private boolean isPastBound() {
        return System.nanoTime() - holdEnd >= 0;
    }
}
