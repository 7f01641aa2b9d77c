package ticketing;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** A lock that you have acquired. {@link Ticket} implements this interface, and so can a fake in your tests. */
public interface LockTicket extends AutoCloseable {
    /**
     * The keys that this ticket locks.
     *
     * @return the keys, sorted by their UTF-8 bytes
     */
    List<String> keys();

    /**
     * The fencing token, which is higher for each new holder. Send it with every protected write, so that your database
     * can refuse writes from a former holder.
     *
     * @return an unsigned 64-bit number; compare it with {@link Long#compareUnsigned(long, long)}
     */
    long token();

    /**
     * Identifies the cluster that issued the fencing token. All single servers have equal domains, but you must not
     * compare tokens from two of them.
     *
     * @return the domain. The default implementation returns a single server's domain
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
     * Notifies you when the lease ends or a long hold is lost, so that you can stop your work.
     *
     * @return a future that completes at that moment, or is cancelled if you release the lock first
     */
    CompletableFuture<Void> leaseEnd();

    /**
     * Releases the lock, and waits up to 5 s for the server's answer.
     *
     * @return {@code RELEASED} if the server freed the lock, or {@code NOT_HELD} if the lock had already ended
     * @throws TicketingException if the release is not confirmed. The lock then ends with its lease at the latest
     */
    ReleaseOutcome release();

    /**
     * Like {@link #release()}, but returns a future. {@link Ticket} doesn't block here, but the default implementation
     * calls {@code release()} on the current thread.
     *
     * @return a future with the outcome, or with a {@link TicketingException}
     */
    default CompletableFuture<ReleaseOutcome> releaseAsync() {
        return CompletableFuture.supplyAsync(this::release, Runnable::run);
    }

    /**
     * Whether the lock is known to have ended before its release, so that another client may have held it during your
     * work. The default implementation only checks whether the lease ended before any release began.
     *
     * @return true if the lock was lost. {@link Ticket#isLost()} also takes the answer to the release into account
     */
    default boolean isLost() {
        return remaining().isZero() && !leaseEnd().isCancelled();
    }

    /** Releases the lock without reporting the outcome. */
    default void abandon() {
        releaseAsync();
    }

    /**
     * Releases the lock at the end of a try-with-resources block. An unconfirmed release causes no exception.
     *
     * <pre>{@code
     * AcquireOptions times = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));
     * try (LockTicket ticket = broker.acquire("order-1234", times)) {
     *     ship(ticket.token());
     * }
     * }</pre>
     *
     * <p>If your class wraps a {@link Ticket}, forward this method to it, because only the real ticket logs the loss.
     *
     * @throws TicketingException.LeaseEnded if the lock {@linkplain #isLost() was lost}, so another client may have
     *     held it during your work
     */
    @Override
    default void close() {
        boolean wasLost = isLost();

        try {
            wasLost |= release() == ReleaseOutcome.NOT_HELD && isLost();
        } catch (TicketingException unconfirmed) {
            // The lock ends with its lease.
        }

        if (wasLost) {
            throw new TicketingException.LeaseEnded();
        }
    }
}
