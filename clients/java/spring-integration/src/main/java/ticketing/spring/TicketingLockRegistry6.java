package ticketing.spring;

import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.integration.support.locks.RenewableLockRegistry;
import ticketing.Broker;

/**
 * A lock registry for Spring Integration 6 (Spring Boot 3). Its locks behave like {@link TicketingLock}, but have no
 * time to live. The servers must run with {@code TICKETING_LONG_HOLDS=true}. Thread-safe.
 */
@SuppressWarnings("rawtypes") // In version 6, the interfaces have no type parameter.
public final class TicketingLockRegistry6 implements RenewableLockRegistry, ExpirableLockRegistry {
    private final Names names;
    private final Holdings holdings;

    /**
     * Creates a registry with no key prefix and a lease of 30 s.
     *
     * @param broker the broker to use, which you remain responsible for closing
     * @param holdMax the longest time that a lock can be held: whole seconds, from 30 s to 30 days
     */
    public TicketingLockRegistry6(Broker broker, Duration holdMax) {
        this(broker, "", Holdings.LEASE_DEFAULT, holdMax);
    }

    /**
     * Creates a registry with a custom key prefix and lease.
     *
     * @param broker the broker to use, which you remain responsible for closing
     * @param prefix the text to put in front of each lock's name
     * @param lease 1 to 250 whole seconds. If the process dies, its locks are freed within this time plus an eighth
     * @param holdMax the longest time that a lock can be held: whole seconds, from the lease to 30 days
     */
    public TicketingLockRegistry6(Broker broker, String prefix, Duration lease, Duration holdMax) {
        this.names = new Names(prefix);
        this.holdings = new Holdings(Objects.requireNonNull(broker, "broker"), lease, holdMax, Holdings.WAIT_MAX);
    }

    @Override
    public Lock obtain(Object lockKey) {
        return new PlainLock(holdings, names.key(lockKey));
    }

    /**
     * The fencing token of this thread's hold. Send it with every protected write.
     *
     * @param lockKey the name of the lock
     * @return an unsigned 64-bit number
     * @throws IllegalStateException if this thread has not taken the lock
     */
    public long token(Object lockKey) {
        return holdings.own(names.key(lockKey)).token();
    }

    /** Checks that this thread still holds the lock, and throws {@link IllegalStateException} if not. */
    @Override
    public void renewLock(Object lockKey) {
        holdings.renew(names.key(lockKey), null);
    }

    /** Does nothing, because the registry doesn't cache unused locks. */
    @Override
    public void expireUnusedOlderThan(long age) {}

    /** Throws {@link UnsupportedOperationException}, because a time to live needs Spring Integration 7's registry. */
    @Override
    public void renewLock(Object lockKey, Duration ttl) {
        throw new UnsupportedOperationException("these locks have no time to live; use TicketingLockRegistry");
    }

    /** Stands in for {@link TicketingLock}, which implements an interface that Spring Integration 6 lacks. */
    private record PlainLock(Holdings holdings, String key) implements Lock {
        @Override
        public void lock() {
            holdings.enter(key, Holdings.FOR_EVER, null, false);
        }

        @Override
        public void lockInterruptibly() throws InterruptedException {
            tryLock(Holdings.FOR_EVER, TimeUnit.NANOSECONDS);
        }

        @Override
        public boolean tryLock() {
            return holdings.enter(key, 0, null, false);
        }

        @Override
        public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
            return holdings.enterInterruptibly(key, unit.toNanos(time), null);
        }

        @Override
        public void unlock() {
            holdings.leave(key);
        }

        @Override
        public Condition newCondition() {
            throw new UnsupportedOperationException("a distributed lock has no conditions");
        }

        @Override
        public String toString() {
            return "TicketingLock[key=" + key + "]";
        }
    }
}
