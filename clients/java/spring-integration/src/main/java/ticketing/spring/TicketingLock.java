package ticketing.spring;

import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import org.springframework.integration.support.locks.DistributedLock;

/**
 * A fair, re-entrant lock that belongs to a thread. Waits are rounded up to whole seconds, and {@code tryLock} returns
 * false if someone else still holds the lock after the wait. Other failures, such as an unreachable server, throw
 * {@link org.springframework.dao.CannotAcquireLockException}.
 *
 * <p>A thread that loses the lock isn't interrupted. It gets a {@link ConcurrentModificationException} from its
 * outermost {@link #unlock()}, and from any attempt to re-enter the lock before that.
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
     * Undoes one successful {@code lock} or {@code tryLock} call. The outermost {@code unlock} releases the lock.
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

    /** Two locks are equal if they come from the same registry and have the same name. */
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
