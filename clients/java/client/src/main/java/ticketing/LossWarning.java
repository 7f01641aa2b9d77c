package ticketing;

/** Warns that a lock was lost under a block that would otherwise end without an error. Thread-safe. */
final class LossWarning {
    /** A {@link System#nanoTime()} value. Guarded by this. */
    private long quietUntil = System.nanoTime();

    /**
     * Logs the warning, unless the broker has done so recently. It uses the block's own thread, because a program that
     * exits right after the block could lose a warning from a background thread.
     */
    void log(Grant grant) {
        if (!takeTurn(System.nanoTime())) {
            return;
        }

        String warning = "the lock on " + Keys.quoted(grant.keys()) + " (fencing token "
                + Long.toUnsignedString(grant.token()) + ") was no longer held when it was released; "
                + "another client may have acquired it while the work was running";
        try {
            System.getLogger("ticketing").log(System.Logger.Level.WARNING, warning);
        } catch (RuntimeException | LinkageError expected) {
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
