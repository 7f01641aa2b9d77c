package ticketing;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Logs a warning when an acquire with a long wait isn't queued on any server. Without the warning, a program that can't
 * reach its servers could look like a healthy standby for days.
 */
final class WaitWarnings {
    private final long delayNanos;
    private final long pauseNanos;
    private final Consumer<String> log;

    // Guarded by this.
    /** The thread that logs the latest warning. It does nothing else, because a log handler may block or throw. */
    private Thread writer;

    private long warnedAt;

    WaitWarnings() {
        this(Limits.WARNING_DELAY, Limits.WARNING_PAUSE, WaitWarnings::toSystemLogger);
    }

    WaitWarnings(Duration delay, Duration pause, Consumer<String> log) {
        this.delayNanos = delay.toNanos();
        this.pauseNanos = pause.toNanos();
        this.log = log;
    }

    /**
     * Warns that no server has queued an acquire since {@code takenAt}, unless the outage is still short or the broker
     * has warned recently. Doesn't wait for the warning to be written.
     */
    synchronized void untaken(List<byte[]> keys, long takenAt, long now, Supplier<TicketingException> cause) {
        boolean pauses = writer != null && (now - warnedAt < pauseNanos || writer.isAlive());
        if (pauses || now - takenAt < delayNanos) {
            return;
        }

        String warning = "still waiting for " + Keys.quoted(keys.subList(0, 1))
                + ", but no server has taken the request for " + TimeUnit.NANOSECONDS.toSeconds(now - takenAt) + " s: "
                + Keys.escaped(cause.get().getMessage());

        warnedAt = now;
        writer = Threads.daemon(() -> log.accept(warning), "ticketing-warning");
        try {
            writer.start();
        } catch (OutOfMemoryError noThread) {
            // Skip this warning rather than fail the acquire. The next one is due after the usual pause.
        }
    }

    private static void toSystemLogger(String warning) {
        System.getLogger("ticketing").log(System.Logger.Level.WARNING, warning);
    }
}
