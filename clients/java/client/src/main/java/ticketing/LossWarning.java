package ticketing;

import java.util.List;

/** Warns that a lock was lost under a block that would otherwise end without an error. Thread-safe. */
final class LossWarning {
    /** A {@link System#nanoTime()} value. Guarded by this. */
    private long quietUntil = System.nanoTime();

    /**
     * Logs the warning, unless the broker has done so recently. It uses the block's own thread, because a program that
     * exits right after the block could lose a warning from a background thread.
     */
    void log(List<byte[]> keys) {
        if (!takeTurn(System.nanoTime())) {
            return;
        }

        String warning = "the lock on " + Keys.quoted(keys) + " was no longer held when it was released, "
                + "so another client may have held it meanwhile; "
                + "check whether its lease expired, an operator freed the key or the server restarted";
        try {
            System.getLogger("ticketing").log(System.Logger.Level.WARNING, warning);
        } catch (RuntimeException expected) {
            // The work is done, so a faulty log handler must not make the block fail.
        }
    }

    synchronized boolean takeTurn(long now) {
        if (now - quietUntil < 0) {
            return false;
        }

        quietUntil = now + Limits.WARNING_PAUSE.toNanos();
        return true;
    }
}
