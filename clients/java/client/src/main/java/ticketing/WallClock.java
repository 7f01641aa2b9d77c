package ticketing;

import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Detects that the machine was suspended. {@link System#nanoTime()} may stop during a suspension, but the wall clock
 * keeps running.
 *
 * <p>The two clocks are read in such an order that a delay between the readings never looks like a suspension.
 */
final class WallClock {
    static final WallClock SYSTEM = new WallClock(System::currentTimeMillis);

    private final LongSupplier millis;

    WallClock(LongSupplier millis) {
        this.millis = millis;
    }

    /** Returns the wall clock's lead over {@code now}, a fresh {@link System#nanoTime()} value, in nanoseconds. */
    long lead(long now) {
        return TimeUnit.MILLISECONDS.toNanos(millis.getAsLong()) - now;
    }

    /**
     * Returns how many nanoseconds {@link System#nanoTime()} has fallen behind the wall clock since {@code lead} was
     * measured, or 0 if the difference is within {@link Limits#CLOCK_TOLERANCE}.
     */
    long missedSince(long lead) {
        long wall = TimeUnit.MILLISECONDS.toNanos(millis.getAsLong());
        long missed = wall - System.nanoTime() - lead;
        return missed > Limits.CLOCK_TOLERANCE.toNanos() ? missed : 0;
    }
}
