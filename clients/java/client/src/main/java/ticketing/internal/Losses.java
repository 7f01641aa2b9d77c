package ticketing.internal;

import java.util.function.Function;
import java.util.function.Supplier;
import ticketing.Ticket;
import ticketing.TicketingException.LeaseEnded;

/** Lets Kotlin's {@code withLock} report a lost lock. Like {@link Turns}, this is not part of the public API. */
public final class Losses {
    private static volatile Function<Ticket, Supplier<LeaseEnded>> checks;
    private static volatile Function<Ticket, LeaseEnded> errors;

    private Losses() {}

    /** {@link Ticket} calls this when its class is initialised, and so before any ticket exists. */
    public static void register(Function<Ticket, Supplier<LeaseEnded>> check, Function<Ticket, LeaseEnded> error) {
        checks = check;
        errors = error;
    }

    /** Call this just before a block's release. Afterwards, the result supplies the error for a lost lock, or null. */
    public static Supplier<LeaseEnded> check(Ticket ticket) {
        return checks.apply(ticket);
    }

    /** Returns the error for a block that has outlasted its lock. The message says how the lease or long hold ended. */
    public static LeaseEnded leaseEnded(Ticket ticket) {
        return errors.apply(ticket);
    }
}
