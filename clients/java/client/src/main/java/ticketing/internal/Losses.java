package ticketing.internal;

import java.util.function.Function;
import ticketing.Ticket;
import ticketing.TicketingException.LeaseEnded;

/** Lets Kotlin's {@code withLock} report a lost lock. Like {@link Turns}, this is not part of the public API. */
public final class Losses {
    private static volatile Function<Ticket, Runnable> checks;
    private static volatile Function<Ticket, LeaseEnded> errors;

    private Losses() {}

    /** {@link Ticket} calls this when its class is initialised, and so before any ticket exists. */
    public static void register(Function<Ticket, Runnable> check, Function<Ticket, LeaseEnded> error) {
        checks = check;
        errors = error;
    }

    /** Call this just before a block releases its lock, and run the result once the server has answered. */
    public static Runnable check(Ticket ticket) {
        return checks.apply(ticket);
    }

    /** Returns the error for a block that has outlasted its lock. The message says how the lease or long hold ended. */
    public static LeaseEnded leaseEnded(Ticket ticket) {
        return errors.apply(ticket);
    }
}
