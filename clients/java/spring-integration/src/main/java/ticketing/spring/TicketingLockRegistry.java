package ticketing.spring;

import java.time.Duration;
import java.util.Objects;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.scheduling.TaskScheduler;
import ticketing.Broker;

/**
 * A lock registry for Spring Integration 7. For version 6, use {@link TicketingLockRegistry6}. Leases are renewed
 * automatically, so the servers must run with {@code TICKETING_LONG_HOLDS=true}. Thread-safe.
 */
public final class TicketingLockRegistry
        implements RenewableLockRegistry<TicketingLock>, ExpirableLockRegistry<TicketingLock> {
    private final Names names;
    private final Holdings holdings;

    /**
     * Creates a registry with no key prefix and a lease of 30 s.
     *
     * @param broker the broker to use, which you remain responsible for closing
     * @param holdMax the longest time that a lock can be held: whole seconds, from 30 s to 30 days
     * @throws ticketing.TicketingException.InvalidInput if {@code holdMax} is out of range
     */
    public TicketingLockRegistry(Broker broker, Duration holdMax) {
        this(broker, "", Holdings.LEASE_DEFAULT, holdMax);
    }

    /**
     * Creates a registry with a custom key prefix and lease.
     *
     * @param broker the broker to use, which you remain responsible for closing
     * @param prefix the text to put in front of each lock's name
     * @param lease 1 to 250 whole seconds. If the process dies, its locks are freed within this time plus an eighth
     * @param holdMax the longest time that a lock can be held: whole seconds, from the lease to 30 days
     * @throws ticketing.TicketingException.InvalidInput if a time is out of range
     */
    public TicketingLockRegistry(Broker broker, String prefix, Duration lease, Duration holdMax) {
        this.names = new Names(prefix);
        this.holdings = new Holdings(Objects.requireNonNull(broker, "broker"), lease, holdMax, Holdings.WAIT_MAX);
    }

    /**
     * Returns the lock with this name, without acquiring it. A registry's locks with the same name are interchangeable.
     *
     * @param lockKey the lock's name. It must be a {@code String}, because another object's {@code toString} may differ
     *     between processes
     */
    @Override
    public TicketingLock obtain(Object lockKey) {
        return new TicketingLock(holdings, names.key(lockKey));
    }

    /**
     * Checks that this thread still holds the lock, and removes the lock's time to live. The lock then lasts until
     * {@code unlock} or {@code holdMax}.
     *
     * @throws IllegalStateException if this thread does not hold the lock, or has lost it
     */
    @Override
    public void renewLock(Object lockKey) {
        holdings.renew(names.key(lockKey), null);
    }

    /**
     * Sets the lock's time to live to {@code ttl} from now. If a renewal scheduler is set, {@code ttl} is ignored.
     *
     * @throws IllegalStateException if this thread does not hold the lock or has lost it, or if the lock would then
     *     last beyond {@code holdMax}
     */
    @Override
    public void renewLock(Object lockKey, Duration ttl) {
        holdings.renew(names.key(lockKey), Objects.requireNonNull(ttl, "ttl"));
    }

    /** Does nothing, because the registry doesn't cache unused locks. */
    @Override
    public void expireUnusedOlderThan(long age) {}

    /**
     * Once a scheduler is set, new locks ignore their time to live, and are renewed until {@code unlock} or
     * {@code holdMax}. The scheduler itself isn't used, because the broker renews the leases.
     */
    @Override
    public void setRenewalTaskScheduler(TaskScheduler renewalTaskScheduler) {
        holdings.renewByItself(renewalTaskScheduler != null);
    }
}
