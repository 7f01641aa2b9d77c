package ticketing.spring;

import java.time.Duration;
import java.util.Objects;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import org.springframework.scheduling.TaskScheduler;
import ticketing.Broker;
import ticketing.TicketingException;

/** The locks of Spring Integration 7 as long holds. For version 6, use {@link TicketingLockRegistry6}. Thread-safe. */
public final class TicketingLockRegistry
        implements RenewableLockRegistry<TicketingLock>, ExpirableLockRegistry<TicketingLock> {
    private final Names names;
    private final Holdings holdings;

    /**
     * Creates a registry without a prefix and with a lease of 30 s.
     *
     * @param broker stays the caller's to close
     * @param holdMax time after which a lock ends in any case: whole seconds, from 30 s to 30 days
     * @throws TicketingException.InvalidInput if the time is out of range
     */
    public TicketingLockRegistry(Broker broker, Duration holdMax) {
        this(broker, "", Holdings.LEASE_DEFAULT, holdMax);
    }

    /**
     * Creates a registry.
     *
     * @param broker stays the caller's to close
     * @param prefix comes before the name of each lock
     * @param lease 1 to 250 whole seconds. The lock of a dead process is free within this time plus an eighth
     * @param holdMax time after which a lock ends in any case: whole seconds, from the lease to 30 days
     * @throws TicketingException.InvalidInput if a time is out of range
     */
    public TicketingLockRegistry(Broker broker, String prefix, Duration lease, Duration holdMax) {
        this.names = new Names(prefix);
        this.holdings = new Holdings(Objects.requireNonNull(broker, "broker"), lease, holdMax, Holdings.WAIT_MAX);
    }

    /**
     * The lock with this name. All locks of a registry that have the same name are interchangeable.
     *
     * @param lockKey a {@code String}, because the text of another object may differ between processes
     */
    @Override
    public TicketingLock obtain(Object lockKey) {
        return new TicketingLock(holdings, names.key(lockKey));
    }

    /**
     * Checks that this thread still holds the lock, and removes its time to live. It then lasts until {@code holdMax}.
     *
     * @throws IllegalStateException if this thread does not hold the lock, or has lost it
     */
    @Override
    public void renewLock(Object lockKey) {
        holdings.renew(names.key(lockKey), null);
    }

    /**
     * Lets the lock end after this time.
     *
     * @throws IllegalStateException if this thread does not hold the lock or has lost it, or beyond {@code holdMax}
     */
    @Override
    public void renewLock(Object lockKey, Duration ttl) {
        holdings.renew(names.key(lockKey), Objects.requireNonNull(ttl, "ttl"));
    }

    /** Does nothing, because the registry keeps nothing of a lock that no thread holds. */
    @Override
    public void expireUnusedOlderThan(long age) {}

    /** Lets locks outlast their time to live, until {@code holdMax}. The broker does that, without the scheduler. */
    @Override
    public void setRenewalTaskScheduler(TaskScheduler renewalTaskScheduler) {
        holdings.renewByItself(renewalTaskScheduler != null);
    }
}
