package ticketing.internal;

import java.util.function.Predicate;
import ticketing.Ticket;
import ticketing.TicketingException;

/** Lets an adapter renew a long hold ahead of schedule. Like {@link Turns}, this is not part of the public API. */
public final class Renewals {
    private static volatile Predicate<Ticket> access;

    private Renewals() {}

    /** {@link Ticket} calls this when its class is initialised, and so before any ticket exists. */
    public static void register(Predicate<Ticket> method) {
        access = method;
    }

    /**
     * Renews the lease of a long hold, unless that lease already reaches {@code holdMax}. During an outage, the call
     * waits for as long as the lease lasts.
     *
     * @return false if the lock was lost or released before a server confirmed the renewal
     * @throws TicketingException if the broker is closed or the thread is interrupted
     */
    public static boolean renewNow(Ticket ticket) {
        return access.test(ticket);
    }
}
