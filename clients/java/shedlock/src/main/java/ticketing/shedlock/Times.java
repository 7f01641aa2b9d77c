package ticketing.shedlock;

import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Timers and rounding for ShedLock's durations, which can be more precise than the server's whole seconds. */
final class Times {
    /** How long a job waits for its turn when the broker has reached its limit of pending calls. */
    static final Duration TURN_WAIT_MAX = Duration.ofSeconds(30);

    private static final long IDLE_SECONDS = 60;
    private static final ScheduledThreadPoolExecutor TIMERS = new ScheduledThreadPoolExecutor(1, task -> {
        Thread thread = new Thread(task, "ticketing-shedlock");
        thread.setDaemon(true);
        return thread;
    });

    static {
        TIMERS.setRemoveOnCancelPolicy(true);
        TIMERS.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
        TIMERS.allowCoreThreadTimeOut(true);
    }

    private Times() {}

    static Future<?> after(Duration delay, Runnable task) {
        return TIMERS.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
    }

    /** Rounds a duration up to whole seconds. */
    static Duration wholeSeconds(Duration time) {
        return Duration.ofSeconds(time.toSeconds() + Integer.signum(time.toNanosPart()));
    }
}
