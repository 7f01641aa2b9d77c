package ticketing.spring;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import ticketing.ReleaseOutcome;
import ticketing.Ticket;
import ticketing.TicketingException;

/** A lock that one thread has taken. Other threads only end it. */
final class Holding {
    private static final System.Logger LOG = System.getLogger("ticketing");

    private final Ticket ticket;
    private final long holdEnd;

    /** Only the owner uses it. */
    private int entries = 1;

    // Guarded by this.
    private boolean over;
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
        ticket.leaseEnd().thenRun(() -> holding.end("was lost or has reached holdMax"));
        return holding;
    }

    long token() {
        return ticket.token();
    }

    synchronized boolean isHeld() {
        return !over && !ticket.remaining().isZero();
    }

    /** It may lengthen a time to live, but never shortens what the outer work relies on. */
    synchronized void reenter(Duration ttl) {
        if (timer != null && ttl != null && ttl.toNanos() > timerEnd - System.nanoTime()) {
            limit(ttl);
        }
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
            end("was lost or has reached holdMax");
            return false;
        }
        if (!finish()) {
            return false;
        }
        boolean interrupted = Thread.interrupted();
        try {
            // NOT_HELD also follows an attempt whose answer was lost. A false alarm is the smaller harm.
            if (ticket.release() == ReleaseOutcome.NOT_HELD) {
                LOG.log(System.Logger.Level.ERROR, ticket + " was no longer held when its release arrived");
                return false;
            }
        } catch (TicketingException failure) {
            LOG.log(System.Logger.Level.WARNING, ticket + " may not be released: " + failure.getMessage());
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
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
        if (timer != null) {
            timer.complete(false);
        }
        return first;
    }

    private void end(String what) {
        if (finish()) {
            ticket.abandon();
            LOG.log(System.Logger.Level.ERROR, ticket + " " + what + " while a thread used it");
        }
    }
}
