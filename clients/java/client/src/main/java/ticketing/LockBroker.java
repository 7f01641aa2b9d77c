package ticketing;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * What code needs of a {@link Broker}, so that its tests can pass a fake instead. A fake needs only {@link
 * #acquireSet}, on which the other acquires build.
 */
public interface LockBroker extends AutoCloseable {
    /**
     * Acquires the locks on 1 to 16 keys, all or none, and waits for them.
     *
     * @param keys the keys
     * @param options wait, lease and work budget
     * @return the ticket; close it to release the locks
     * @throws TicketingException says whether the locks are held
     */
    LockTicket acquireSet(Collection<String> keys, AcquireOptions options);

    /**
     * Acquires the lock on one key and waits for it.
     *
     * @param key the key
     * @param options wait, lease and work budget
     * @return the ticket; close it to release the lock
     * @throws TicketingException says whether the lock is held
     */
    default LockTicket acquire(String key, AcquireOptions options) {
        return acquireSet(List.of(key), options);
    }

    /**
     * Acquires the locks on 1 to 16 keys, all or none. By default, it calls {@link #acquireSet} in this thread.
     *
     * @param keys the keys
     * @param options wait, lease and work budget
     * @return a future with the ticket, or with a {@link TicketingException}
     */
    default CompletableFuture<? extends LockTicket> acquireSetAsync(Collection<String> keys, AcquireOptions options) {
        return CompletableFuture.supplyAsync(() -> acquireSet(keys, options), Runnable::run);
    }

    /**
     * Acquires the lock on one key.
     *
     * @param key the key
     * @param options wait, lease and work budget
     * @return a future with the ticket, or with a {@link TicketingException}
     */
    default CompletableFuture<? extends LockTicket> acquireAsync(String key, AcquireOptions options) {
        return acquireSetAsync(List.of(key), options);
    }

    /**
     * Waits until a connection is usable. By default, there is none to wait for.
     *
     * @param timeout longest time to wait
     */
    default void awaitReady(Duration timeout) {}

    /** Closes the broker. By default, there is nothing to close. */
    @Override
    default void close() {}
}
