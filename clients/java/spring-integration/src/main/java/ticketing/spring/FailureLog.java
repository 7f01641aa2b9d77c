package ticketing.spring;

import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import ticketing.ErrorCode;

/**
 * Logs failed acquires, because Spring's leader election hides the exception. Spring retries after 50 ms, so the log is
 * rate-limited.
 */
final class FailureLog {
    private static final long PAUSE_NANOS = TimeUnit.MINUTES.toNanos(1);

    private final Map<ErrorCode, Long> reportedAt = new EnumMap<>(ErrorCode.class);

    /** Logs each kind of error at most once a minute. */
    void report(ErrorCode kind, String message) {
        if (isDue(kind)) {
            Log.write(System.Logger.Level.ERROR, message);
        }
    }

    private synchronized boolean isDue(ErrorCode kind) {
        long now = System.nanoTime();
        Long last = reportedAt.get(kind);
        if (last != null && now - last < PAUSE_NANOS) {
            return false;
        }
        reportedAt.put(kind, now);
        return true;
    }
}
