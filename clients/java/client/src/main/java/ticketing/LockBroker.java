package ticketing;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * The locking methods of {@link Broker}. Depend on this interface if your tests need to pass in a fake. A fake only has
 * to implement {@link #acquireSet}, because the other acquire methods call it by default.
 */
public interface LockBroker extends AutoCloseable {
    /**
     * Acquires the locks on 1 to 16 keys, all or none, and blocks until they are granted.
     *
     * @param keys the keys, in any order; duplicates are ignored
     * @param options how long to wait for the locks, and how long their lease lasts
     * @return the ticket; close it to release the locks
     * @throws TicketingException.Timeout if the locks weren't granted within the wait
     * @throws TicketingException for other failures. Don't start the work after any of them
     */
    LockTicket acquireSet(Collection<String> keys, AcquireOptions options);

    /**
     * Acquires the lock on one key, and blocks until it is granted. Locks are not re-entrant.
     *
     * <pre>{@code
     * AcquireOptions times = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));
     * try (LockTicket ticket = broker.acquire("order-1234", times)) {
     *     ship(ticket.token());
     * }
     * }</pre>
     *
     * <p>Your work isn't interrupted when the lease ends, so check {@link LockTicket#remaining()} before each step. If
     * the block outlasts the lease or loses its lock, closing the ticket throws {@link TicketingException.LeaseEnded}.
     *
     * @param key 1 to 128 bytes of UTF-8 without space, LF and CR
     * @param options how long to wait for the lock, and how long its lease lasts
     * @return the ticket; close it to release the lock
     * @throws TicketingException.Timeout if the lock wasn't granted within the wait
     * @throws TicketingException for other failures. Don't start the work after any of them
     */
    default LockTicket acquire(String key, AcquireOptions options) {
        return acquireSet(List.of(key), options);
    }

    /**
     * Like {@link #acquireSet}, but returns a future. {@link Broker} doesn't block here, but the default implementation
     * calls {@code acquireSet} on the current thread.
     *
     * @param keys 1 to 16 keys, in any order; duplicates are ignored
     * @param options how long to wait for the locks, and how long their lease lasts
     * @return a future with the ticket. It fails with {@link TicketingException.Timeout} if the locks weren't granted
     *     within the wait, and with another {@link TicketingException} for other failures
     */
    default CompletableFuture<? extends LockTicket> acquireSetAsync(Collection<String> keys, AcquireOptions options) {
        return CompletableFuture.supplyAsync(() -> acquireSet(keys, options), Runnable::run);
    }

    /**
     * Like {@link #acquire}, but returns a future. To stop waiting, cancel that future rather than a later stage.
     *
     * @param key 1 to 128 bytes of UTF-8 without space, LF and CR
     * @param options how long to wait for the lock, and how long its lease lasts
     * @return a future with the ticket. It fails with {@link TicketingException.Timeout} if the lock wasn't granted
     *     within the wait, and with another {@link TicketingException} for other failures
     */
    default CompletableFuture<? extends LockTicket> acquireAsync(String key, AcquireOptions options) {
        return acquireSetAsync(List.of(key), options);
    }

    /**
     * Waits until the broker has a usable connection. The default implementation returns at once.
     *
     * @param timeout the longest time to wait
     * @throws TicketingException.NotConnected if no connection is usable in time
     * @throws TicketingException.Unauthorized if the server refused the client token
     */
    default void awaitReady(Duration timeout) {}

    /** Closes the broker, as {@link Broker#close()} describes. The default implementation does nothing. */
    @Override
    default void close() {}
}
