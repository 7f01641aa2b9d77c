package ticketing.spring;

import java.time.Duration;
import org.springframework.dao.CannotAcquireLockException;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;
import ticketing.internal.Turns;

/** Waits for a key for as long as a caller likes. It blocks, so it needs no thread of the callback executor. */
final class Acquirer {
    /** A caller waits at least this long for its turn while the broker has as many pending calls as it allows. */
    private static final Duration TURN_WAIT_MIN = Duration.ofSeconds(5);

    /** The pending calls may be waiting for a lock of the caller, so it must give up at some time. */
    private static final Duration TURN_WAIT_MAX = Duration.ofSeconds(255);

    /** Any time above this needs a long wait. */
    private static final Duration SHORT_WAIT_MAX = Duration.ofSeconds(255);

    private final Broker broker;
    private final Duration lease;
    private final Duration holdMax;
    /** The longest wait of one acquire. */
    private final Duration waitMax;

    private final FailureLog failures = new FailureLog();

    Acquirer(Broker broker, Duration lease, Duration holdMax, Duration waitMax) {
        this.broker = broker;
        this.lease = lease;
        this.holdMax = holdMax;
        this.waitMax = waitMax;
    }

    /** Like {@link #acquire}, but it asks again after an interrupt, which it keeps for later. */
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
     * Returns {@code null} after the wait.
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
        long turnWait = Math.max(TURN_WAIT_MIN.toNanos(), Math.min(waitNanos, TURN_WAIT_MAX.toNanos()));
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
