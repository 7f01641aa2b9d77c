package ticketing.spring;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import org.springframework.integration.support.locks.DistributedLock;

/**
 * A fair, re-entrant lock that belongs to a thread. Waits are rounded up to whole seconds. Any obstacle but another
 * holder is a {@link org.springframework.dao.CannotAcquireLockException}. A thread that has lost the lock gets a
 * {@link ConcurrentModificationException} from every attempt to enter it again, until it has unlocked.
 */
public final class TicketingLock implements DistributedLock {
    private final Holdings holdings;
    private final String key;

    TicketingLock(Holdings holdings, String key) {
        this.holdings = holdings;
        this.key = key;
    }

    /**
     * The fencing token of this thread's hold. Send it with every protected write.
     *
     * @return an unsigned 64-bit number
     * @throws IllegalStateException if this thread has not taken the lock
     */
    public long token() {
        return holdings.own(key).token();
    }

    @Override
    public void lock() {
        holdings.enter(key, Holdings.FOR_EVER, null, false);
    }

    @Override
    public void lock(Duration ttl) {
        holdings.enter(key, Holdings.FOR_EVER, Objects.requireNonNull(ttl, "ttl"), false);
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        holdings.enterInterruptibly(key, Holdings.FOR_EVER, null);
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
    public boolean tryLock(Duration waitTime, Duration ttl) throws InterruptedException {
        long nanos = TimeUnit.NANOSECONDS.convert(waitTime);
        return holdings.enterInterruptibly(key, nanos, Objects.requireNonNull(ttl, "ttl"));
    }

    /**
     * Leaves the lock, and releases it if this thread has left it as often as it has entered it.
     *
     * @throws IllegalStateException if this thread has not taken the lock
     * @throws ConcurrentModificationException if the lock had ended before its release
     */
    @Override
    public void unlock() {
        holdings.leave(key);
    }

    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("a distributed lock has no conditions");
    }

    /** The locks that one registry returns for one name are equal, so a set or a map finds them again. */
    @Override
    public boolean equals(Object other) {
        return other instanceof TicketingLock lock && holdings == lock.holdings && key.equals(lock.key);
    }

    @Override
    public int hashCode() {
        return key.hashCode();
    }

    @Override
    public String toString() {
        return "TicketingLock[key=" + key + "]";
    }
}
