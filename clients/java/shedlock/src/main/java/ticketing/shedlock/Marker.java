package ticketing.shedlock;

import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;
import ticketing.internal.Turns;

/** Keeps {@code lockAtLeastFor} with a second key, whose lease outlives the process. Only the lock's holder sets it. */
final class Marker {
    /** A timer releases a shorter marker. Its lease must still leave time for the grant to arrive. */
    private static final long LEASE_SECONDS_MIN = 5;

    private static final long LEASE_SECONDS_MAX = 250;

    /** The server keeps a key for an eighth longer than its lease. */
    private static final long MARGINS_PER_LEASE = 8;

    private final Broker broker;
    private final String key;

    private Ticket ticket;
    private Future<?> timer;
    /** The end of the minimum that {@link #ticket} was acquired for, by {@link System#nanoTime()}. */
    private long plannedEnd;
    /** How far that end can move without a new grant. */
    private long marginNanos;

    Marker(Broker broker, String lockKey) {
        this.broker = broker;
        this.key = lockKey + "#min";
    }

    /**
     * Moves the end of this run's minimum to {@code end}, a value of {@link System#nanoTime()}. A drain refuses new
     * grants, so the marker is kept if its end barely moves, as with each extension by KeepAliveLockProvider.
     */
    void moveTo(long end) {
        Duration minimum = Duration.ofNanos(end - System.nanoTime());
        boolean isNeeded = minimum.compareTo(Duration.ZERO) > 0;

        if (ticket != null) {
            boolean isHeld = timer.cancel(false) && !ticket.remaining().isZero();
            if (isNeeded && isHeld && Math.abs(end - plannedEnd) <= marginNanos) {
                timer = Times.after(minimum, ticket::abandon);
                return;
            }
            ticket.release();
            ticket = null;
        }

        if (isNeeded) {
            set(minimum);
        }
    }

    /**
     * Lets the minimum end after this time. Even for zero, it looks for the marker of an earlier run.
     *
     * @throws TicketingException.Timeout if the minimum of an earlier run has not passed
     */
    void set(Duration minimum) {
        long seconds = Times.wholeSeconds(minimum).toSeconds();
        long lease = Math.max(LEASE_SECONDS_MIN, Math.min(seconds, LEASE_SECONDS_MAX));
        AcquireOptions plain = AcquireOptions.of(Duration.ZERO, Duration.ofSeconds(lease));
        AcquireOptions options = seconds > lease ? plain.withHoldMax(Duration.ofSeconds(seconds)) : plain;

        long begunAt = System.nanoTime();
        Ticket taken = Turns.acquire(broker, key, Times.TURN_WAIT_MAX, true, () -> options);
        if (seconds <= 0) {
            Run.release(taken);
            return;
        }

        ticket = taken;
        plannedEnd = begunAt + minimum.toNanos();
        marginNanos = TimeUnit.SECONDS.toNanos(lease) / MARGINS_PER_LEASE;
        timer = Times.after(minimum, taken::abandon);

        taken.leaseEnd().thenRun(() -> {
            if (taken.validBeforeNanoTime() - begunAt < minimum.toNanos()) {
                Run.report(taken, "was lost before lockAtLeastFor had passed, so the job may run again too early");
            }
        });
    }
}
