package ticketing.spring;

import java.lang.System.Logger.Level;

/**
 * The adapter's log. By default it leads to {@code java.util.logging}, whose shutdown hook removes all handlers,
 * including Spring Boot's bridge, while jobs still run. So from then on, messages also go to standard error.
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

    /** Java tells this only by refusing to change its hooks. */
    private static boolean isShuttingDown() {
        try {
            Runtime.getRuntime().removeShutdownHook(new Thread());
            return false;
        } catch (IllegalStateException shuttingDown) {
            return true;
        } catch (SecurityException unknown) {
            return false;
        }
    }
}
