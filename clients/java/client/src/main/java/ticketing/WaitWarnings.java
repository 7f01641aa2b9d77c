package ticketing;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Warns of a broker's long waits that no server takes, which would otherwise look like healthy standbys for days. */
final class WaitWarnings {
    private final long delayNanos;
    private final long pauseNanos;
    private final Consumer<String> log;

    // Guarded by this.
    /** Logs the last warning. The program's handler may block or throw, so this thread has no other work. */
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

    /** Warns if it is time to. No server has taken the call since {@code takenAt}. It never waits for the log. */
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
            // The call must go on, and warns again after the pause.
        }
    }

    private static void toSystemLogger(String warning) {
        System.getLogger("ticketing").log(System.Logger.Level.WARNING, warning);
    }
}
