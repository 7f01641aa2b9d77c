package ticketing;

import java.time.Duration;
import java.util.Objects;

/** Wait, lease, work budget and longest hold of an acquire. Immutable. */
public final class AcquireOptions {
    private final int waitSeconds;
    private final boolean isLongWait;
    private final int leaseSeconds;
    private final Duration budget;
    private final int holdSeconds;

    private AcquireOptions(int waitSeconds, boolean isLongWait, int leaseSeconds, Duration budget, int holdSeconds) {
        this.waitSeconds = waitSeconds;
        this.isLongWait = isLongWait;
        this.leaseSeconds = leaseSeconds;
        this.budget = budget;
        this.holdSeconds = holdSeconds;
    }

    /**
     * Creates options without a work budget.
     *
     * <p>Choose a lease that is 3 s longer than the work needs, because the client counts it from up to 2 s before the
     * grant.
     *
     * @param wait longest time in the queue: 0 to 255 s, rounded up to whole seconds; 0 is one immediate try. For a
     *     longer time, use {@link #withWaitMax}
     * @param lease time after which the lock ends unless it is released: 1 to 250 s, whole seconds only
     * @return the options
     * @throws TicketingException.InvalidInput if a value is out of range
     */
    public static AcquireOptions of(Duration wait, Duration lease) {
        Objects.requireNonNull(wait, "wait");
        Objects.requireNonNull(lease, "lease");
        if (wait.isNegative() || wait.compareTo(Duration.ofSeconds(Limits.WAIT_SECONDS_MAX)) > 0) {
            throw new TicketingException.InvalidInput("wait " + wait + ": it must be 0 to " + Limits.WAIT_SECONDS_MAX
                    + " s; for a longer wait, use withWaitMax, or waitMax in Kotlin");
        }
        long leaseSeconds = lease.toSeconds();
        if (lease.toNanosPart() != 0
                || leaseSeconds < Limits.LEASE_SECONDS_MIN
                || leaseSeconds > Limits.LEASE_SECONDS_MAX) {
            String remedy = lease.compareTo(Duration.ofSeconds(Limits.LEASE_SECONDS_MAX)) > 0
                    ? "; for longer work, ask for a long hold with withHoldMax, or holdMax in Kotlin and the adapters"
                    : "";
            throw new TicketingException.InvalidInput("lease " + lease + ": it must be " + Limits.LEASE_SECONDS_MIN
                    + " to " + Limits.LEASE_SECONDS_MAX + " whole seconds" + remedy);
        }
        return new AcquireOptions(roundedUp(wait), false, (int) leaseSeconds, Duration.ZERO, 0);
    }

    /**
     * Replaces the wait with a long wait: the broker keeps asking for the lock for up to this time, even through an
     * outage, and the call keeps its place in the queue. If no server takes the request for 10 s, the broker warns
     * through the {@link System.Logger} {@code ticketing}. Work that may outlast the lease also needs
     * {@link #withHoldMax}.
     *
     * @param waitMax from 0 to 7 days, rounded up to whole seconds; 0 is one immediate try
     * @return the changed options
     * @throws TicketingException.InvalidInput if the value is out of range
     */
    public AcquireOptions withWaitMax(Duration waitMax) {
        Objects.requireNonNull(waitMax, "waitMax");
        if (waitMax.isNegative() || waitMax.compareTo(Duration.ofSeconds(Limits.LONG_WAIT_SECONDS_MAX)) > 0) {
            throw new TicketingException.InvalidInput("waitMax " + waitMax + ": it must be from 0 to 7 days");
        }
        return new AcquireOptions(roundedUp(waitMax), !waitMax.isZero(), leaseSeconds, budget, holdSeconds);
    }

    /**
     * Sets the work budget: the least time that the work needs. A lock granted with less time left is released and
     * reported as {@link TicketingException.InsufficientLease}.
     *
     * @param budget from 0 to less than the lease
     * @return the changed options
     * @throws TicketingException.InvalidInput if the value is out of range
     */
    public AcquireOptions withBudget(Duration budget) {
        Objects.requireNonNull(budget, "budget");
        if (budget.isNegative() || budget.compareTo(Duration.ofSeconds(leaseSeconds)) >= 0) {
            throw new TicketingException.InvalidInput(
                    "work budget " + budget + ": it must be at least 0 and less than the lease of "
                            + leaseSeconds + " s");
        }
        return new AcquireOptions(waitSeconds, isLongWait, leaseSeconds, budget, holdSeconds);
    }

    /**
     * Asks for a long hold: the broker renews the lease until the lock is released, for at most this time. If the
     * server does not allow that, the acquire fails with {@link TicketingException.HoldRefused}. {@link
     * Ticket#leaseEnd()} tells when the hold is lost or has reached this bound.
     *
     * @param holdMax from the lease to 30 days, whole seconds only
     * @return the changed options
     * @throws TicketingException.InvalidInput if the value is out of range
     */
    public AcquireOptions withHoldMax(Duration holdMax) {
        long seconds = Objects.requireNonNull(holdMax, "holdMax").toSeconds();
        if (holdMax.toNanosPart() != 0 || seconds < leaseSeconds || seconds > Limits.HOLD_SECONDS_MAX) {
            throw new TicketingException.InvalidInput("longest hold " + holdMax
                    + ": it must be a whole number of seconds, from the lease of " + leaseSeconds + " s to 30 days");
        }
        return new AcquireOptions(waitSeconds, isLongWait, leaseSeconds, budget, (int) seconds);
    }

    /** 0 without a long hold. */
    int holdSeconds() {
        return holdSeconds;
    }

    boolean isLongWait() {
        return isLongWait;
    }

    /** The wait of the whole call. */
    int waitSeconds() {
        return waitSeconds;
    }

    /**
     * The lease.
     *
     * @return the time after which the lock ends unless it is released or renewed
     */
    public Duration lease() {
        return Duration.ofSeconds(leaseSeconds);
    }

    int leaseSeconds() {
        return leaseSeconds;
    }

    /**
     * The work budget.
     *
     * @return the least time that the work needs, or zero
     */
    public Duration budget() {
        return budget;
    }

    private static int roundedUp(Duration wait) {
        return (int) wait.plusNanos(999_999_999).toSeconds();
    }
}
