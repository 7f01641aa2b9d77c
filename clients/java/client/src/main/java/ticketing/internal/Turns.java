package ticketing.internal;

import java.time.Duration;
import java.util.function.Supplier;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;

/**
 * Lets the adapters wait for their turn when a broker has reached its limit of pending calls. This is not part of the
 * public API. The class is only public because the adapters are in other packages.
 */
public final class Turns {
    private static volatile Access access;

    private Turns() {}

    /** The signature of the private {@link Broker} method that implements {@link Turns#acquire}. */
    public interface Access {
        Ticket acquire(
                Broker broker, String key, Duration turnWait, boolean isUrgent, Supplier<AcquireOptions> options);
    }

    /** {@link Broker} calls this when its class is initialised, and so before any broker exists. */
    public static void register(Access method) {
        access = method;
    }

    /**
     * Like {@link Broker#acquire}, but if the broker has too many pending calls, callers queue for their turn.
     *
     * @param isUrgent lets the call use the reserved part of the broker's pending limit. Set it if the call's wait is
     *     zero. Also set it if the caller holds another lock, because all pending calls may be waiting for that lock
     * @param options called again when the turn comes, so that it can deduct the time already spent from the wait
     * @throws ticketing.TicketingException.ClientCapacity if the turn has not come within {@code turnWait}
     */
    public static Ticket acquire(
            Broker broker, String key, Duration turnWait, boolean isUrgent, Supplier<AcquireOptions> options) {
        return access.acquire(broker, key, turnWait, isUrgent, options);
    }
}
