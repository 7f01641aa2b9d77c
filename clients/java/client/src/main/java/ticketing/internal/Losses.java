package ticketing.internal;

import java.util.function.Function;
import ticketing.Ticket;

/** Lets Kotlin's {@code withLock} warn about a lost lock. Like {@link Turns}, this is not part of the public API. */
public final class Losses {
    private static volatile Function<Ticket, Runnable> access;

    private Losses() {}

    /** {@link Ticket} calls this when its class is initialised, and so before any ticket exists. */
    public static void register(Function<Ticket, Runnable> method) {
        access = method;
    }

    /** Call this just before a block releases its lock, and run the result once the server has answered. */
    public static Runnable check(Ticket ticket) {
        return access.apply(ticket);
    }
}
