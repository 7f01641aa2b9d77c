package ticketing.shedlock;

import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.internal.Turns;

/**
 * Enforces {@code lockAtLeastFor} by holding a second key, {@code KEY#min}, whose lease keeps running if the process
 * exits. Only the holder of the job's lock acquires this marker.
 */
final class Marker {
    /**
     * The marker's shortest lease, which leaves time for the grant to arrive. If {@code lockAtLeastFor} is shorter, a
     * timer releases the marker early.
     */
    private static final long LEASE_SECONDS_MIN = 5;

    private static final long LEASE_SECONDS_MAX = 250;

    /** Divides a lease to give the server's safety margin: the server keeps a key an eighth longer than its lease. */
    private static final long MARGINS_PER_LEASE = 8;

    private final Broker broker;
    private final String key;

    private Ticket ticket;
    private Future<?> timer;
    /**
     * The end of {@code lockAtLeastFor} for which {@link #ticket} was acquired, as a {@link System#nanoTime()} value.
     */
    private long plannedEnd;
    /**
     * How far the end of {@code lockAtLeastFor} may move from {@link #plannedEnd} before the marker has to be acquired
     * again.
     */
    private long marginNanos;

    Marker(Broker broker, String lockKey) {
        this.broker = broker;
        this.key = lockKey + "#min";
    }

    /**
     * Makes {@code lockAtLeastFor} end at {@code end}, a {@link System#nanoTime()} value. A draining server refuses new
     * grants, so the marker is kept if its end barely moves, as when KeepAliveLockProvider extends a lock.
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
     * Acquires the marker and holds it for {@code minimum}. Even if that is zero, the marker is acquired briefly, to
     * check that an earlier run isn't still holding it.
     *
     * @throws ticketing.TicketingException.Timeout if an earlier run's {@code lockAtLeastFor} has not passed
     */
    void set(Duration minimum) {
        long seconds = Times.wholeSeconds(minimum).toSeconds();
        long lease = Math.clamp(seconds, LEASE_SECONDS_MIN, LEASE_SECONDS_MAX);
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
