package ticketing.spring;

import java.lang.System.Logger.Level;

/**
 * The adapter's log. During JVM shutdown, messages also go to standard error. That is because the default backend,
 * {@code java.util.logging}, removes its handlers (including Spring Boot's bridge) while jobs may still be running.
 */
final class Log {
    private static final System.Logger LOGGER = System.getLogger("ticketing");

    private Log() {}

    static void write(Level level, String message) {
        LOGGER.log(level, message);
        if (isShuttingDown()) {
            System.err.println(level + " ticketing: " + message);
        }
    }

    /** Java has no direct test for a shutdown in progress, but it refuses to remove a shutdown hook during one. */
    private static boolean isShuttingDown() {
        try {
            Runtime.getRuntime().removeShutdownHook(new Thread());
            return false;
        } catch (IllegalStateException shuttingDown) {
            return true;
        }
    }
}
