package ticketing;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** What code needs of a {@link Ticket}, so that a fake {@link LockBroker} can return its own. */
public interface LockTicket extends AutoCloseable {
    /**
     * The keys.
     *
     * @return the keys, ascending bytewise
     */
    List<String> keys();

    /**
     * The fencing token.
     *
     * @return an unsigned 64-bit number
     */
    long token();

    /**
     * The fencing domain of the token.
     *
     * @return the domain; by default that of a single server
     */
    default Domain domain() {
        return Domain.of(null);
    }

    /**
     * How long the holder can still rely on the lock. A release doesn't change this time.
     *
     * @return the time left, or zero
     */
    Duration remaining();

    /**
     * The time from which the holder must not rely on the lock.
     *
     * @return a value of {@link System#nanoTime()}
     */
    default long validBeforeNanoTime() {
        return System.nanoTime() + remaining().toNanos();
    }

    /**
     * Tells when the lease ends.
     *
     * @return a future that completes then. It is cancelled if the lock is released before
     */
    CompletableFuture<Void> leaseEnd();

    /**
     * Releases the lock and waits for the answer.
     *
     * @return the outcome
     * @throws TicketingException if the release is not confirmed
     */
    ReleaseOutcome release();

    /**
     * Releases the lock. By default, it calls {@link #release()} in this thread.
     *
     * @return a future with the outcome, or with a {@link TicketingException}
     */
    default CompletableFuture<ReleaseOutcome> releaseAsync() {
        return CompletableFuture.supplyAsync(this::release, Runnable::run);
    }

    /** Releases the lock without reporting the outcome. */
    default void abandon() {
        releaseAsync();
    }

    /**
     * Releases the lock at the end of a try-with-resources block. It does not throw if the release is not confirmed.
     *
     * @throws TicketingException.LeaseEnded if the lease had ended, and the lock was not released in time
     */
    @Override
    default void close() {
        boolean late = remaining().isZero() && !leaseEnd().isCancelled();

        try {
            release();
        } catch (TicketingException unconfirmed) {
            // The lock ends with its lease.
        }

        if (late) {
            throw new TicketingException.LeaseEnded();
        }
    }
}
