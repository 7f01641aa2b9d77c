package ticketing.spring;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import ticketing.Ticket;
import ticketing.TicketingException;

/**
 * A lock that one thread has taken. Other threads only end it.
 *
 * <p>Spring's leader learns of the end when it enters the lock again at its next heartbeat. It unlocks, is revoked, and
 * then asks anew. So a lock that was entered again keeps its key beyond {@code holdMax}: until its thread asks anew, or
 * for one more lease.
 */
final class Holding {
    private static final String ENDED = "was lost or has reached holdMax";

    private final Ticket ticket;
    private final long holdEnd;
    /** Completes at {@code holdEnd}, or when the lock is over. */
    private final CompletableFuture<Void> bound = new CompletableFuture<>();

    // Only the owner uses them.
    private int entries = 1;
    private boolean refused;

    // Guarded by this.
    private boolean over;
    private boolean reentered;
    /** Completes at the end of the time to live, with true. {@code null} without one. */
    private CompletableFuture<Boolean> timer;

    private long timerEnd;

    private Holding(Ticket ticket, long holdEnd) {
        this.ticket = ticket;
        this.holdEnd = holdEnd;
    }

    /** The ticket is new, so its lease and its bound count from the same moment. */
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

    /** Notes that the owner could not enter again. */
    void refuse() {
        refused = true;
    }

    /** Whether {@link #release} leaves the key to {@link #freeKey}. */
    boolean wasRefused() {
        return refused;
    }

    boolean hasKey(String key) {
        return ticket.keys().contains(key);
    }

    void freeKey() {
        ticket.abandon();
    }

    /** It may lengthen or remove a time to live, but never shortens what the outer work relies on. */
    synchronized void reenter(Duration ttl) {
        if (timer != null && (ttl == null || ttl.toNanos() > timerEnd - System.nanoTime())) {
            limit(ttl);
        }
        reentered = true;
        entries++;
    }

    /** Returns the number of entries that are left. */
    int leave() {
        return --entries;
    }

    /** Returns false if the lock has ended, or would reach its bound first. */
    synchronized boolean renew(Duration ttl) {
        if (!isHeld() || ttl != null && ttl.compareTo(Duration.ofNanos(holdEnd - System.nanoTime())) > 0) {
            return false;
        }
        limit(ttl);
        return isHeld();
    }

    /** Returns false if the lock had ended before. It waits for the answer even in an interrupted thread. */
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
            // It has just run out.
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

    /** Returns false if it was over before. */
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
