package ticketing.spring;

import java.time.Duration;
import org.springframework.dao.CannotAcquireLockException;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;
import ticketing.internal.Turns;

/** Acquires keys with waits of any length. It uses blocking calls, so a busy callback executor can't delay it. */
final class Acquirer {
    /** When the broker has too many pending calls, a caller waits at least this long for its turn before failing. */
    private static final Duration TURN_WAIT_MIN = Duration.ofSeconds(5);

    /**
     * The longest that a caller waits for its turn when the broker has too many pending calls. This limit prevents a
     * deadlock if all those calls are waiting for a lock that the caller holds.
     */
    private static final Duration TURN_WAIT_MAX = Duration.ofSeconds(255);

    /** The longest wait that {@link AcquireOptions#of} accepts. Anything longer needs {@code withWaitMax}. */
    private static final Duration SHORT_WAIT_MAX = Duration.ofSeconds(255);

    private final Broker broker;
    private final Duration lease;
    private final Duration holdMax;
    /** The longest wait of one acquire. A caller that wants to wait longer needs several acquires in a row. */
    private final Duration waitMax;

    private final FailureLog failures = new FailureLog();

    Acquirer(Broker broker, Duration lease, Duration holdMax, Duration waitMax) {
        this.broker = broker;
        this.lease = lease;
        this.holdMax = holdMax;
        this.waitMax = waitMax;
    }

    /** Like {@link #acquire}, but retries after an interrupt, and restores the interrupt status before returning. */
    Ticket acquireUninterruptibly(String key, long waitNanos, boolean isUrgent) {
        long begunAt = System.nanoTime();
        boolean interrupted = Thread.interrupted();

        try {
            while (true) {
                try {
                    return acquire(key, left(waitNanos, begunAt), isUrgent);
                } catch (TicketingException.Cancelled again) {
                    interrupted |= Thread.interrupted();
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /**
     * Acquires the key, or returns {@code null} if it wasn't granted within {@code waitNanos}.
     *
     * @param isUrgent see {@link Turns#acquire}
     * @throws TicketingException.Cancelled if the thread is interrupted
     */
    Ticket acquire(String key, long waitNanos, boolean isUrgent) {
        long begunAt = System.nanoTime();
        do {
            try {
                return acquireInTurn(key, left(waitNanos, begunAt), isUrgent);
            } catch (TicketingException.Timeout timeout) {
                continue;
            } catch (TicketingException.Cancelled interrupted) {
                throw interrupted;
            } catch (TicketingException failure) {
                String message = "cannot lock " + key + ": " + failure.getMessage();
                failures.report(failure.code(), message);
                throw new CannotAcquireLockException(message, failure);
            }
        } while (left(waitNanos, begunAt) > 0);

        return null;
    }

    private Ticket acquireInTurn(String key, long waitNanos, boolean isUrgent) {
        long begunAt = System.nanoTime();
        long turnWait = Math.clamp(waitNanos, TURN_WAIT_MIN.toNanos(), TURN_WAIT_MAX.toNanos());
        return Turns.acquire(broker, key, Duration.ofNanos(turnWait), isUrgent, () -> {
            Duration wait = Duration.ofNanos(Math.min(left(waitNanos, begunAt), waitMax.toNanos()));
            return options(wait).withHoldMax(holdMax);
        });
    }

    private AcquireOptions options(Duration wait) {
        return wait.compareTo(SHORT_WAIT_MAX) > 0
                ? AcquireOptions.of(Duration.ZERO, lease).withWaitMax(wait)
                : AcquireOptions.of(wait, lease);
    }

    private static long left(long nanos, long begunAt) {
        return Math.max(0, nanos - (System.nanoTime() - begunAt));
    }
}
