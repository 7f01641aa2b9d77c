package ticketing;

/** A definite answer to a release. In both cases the lock is no longer held. */
public enum ReleaseOutcome {
    // Programs may store ordinal(), so a new constant goes to the end.
    /** The token held no lock: the lease had ended, or an earlier attempt had released it. */
    NOT_HELD,
    /** The lock was released. */
    RELEASED
}
