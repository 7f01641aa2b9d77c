package ticketing.internal;

import java.time.Duration;
import java.util.function.Supplier;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;

/**
 * Lets the adapters wait for a turn while a broker has as many pending calls as it allows. This is no public API: Java
 * has no other way to share a private method of the broker with their packages.
 */
public final class Turns {
    private static volatile Access access;

    private Turns() {}

    /** The private method of {@link Broker}. */
    public interface Access {
        Ticket acquire(
                Broker broker, String key, Duration turnWait, boolean isUrgent, Supplier<AcquireOptions> options);
    }

    /** {@link Broker} calls this when its class is initialised, and so before any broker exists. */
    public static void register(Access method) {
        access = method;
    }

    /**
     * Like {@link Broker#acquire}, but calls that find the broker full get their turns in the order of their arrival.
     *
     * @param isUrgent lets the call use the places that a crowd leaves free. It is for a try, which ends at once, and
     *     for a caller that holds a lock, because the pending calls may all be waiting for that lock
     * @param options is called again when the turn has come, so that it can deduct the time that has passed
     * @throws TicketingException.ClientCapacity if the turn has not come within {@code turnWait}
     */
    public static Ticket acquire(
            Broker broker, String key, Duration turnWait, boolean isUrgent, Supplier<AcquireOptions> options) {
        return access.acquire(broker, key, turnWait, isUrgent, options);
    }
}
