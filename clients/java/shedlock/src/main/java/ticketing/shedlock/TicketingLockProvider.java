package ticketing.shedlock;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.LockNames;
import ticketing.Ticket;
import ticketing.TicketingException;
import ticketing.internal.Turns;

/**
 * ShedLock's locks as long holds. If a lock is lost or reaches {@code lockAtMostFor}, the provider logs an error. A
 * loss also interrupts a job that ShedLock's executor runs. Thread-safe.
 */
public final class TicketingLockProvider implements ExtensibleLockProvider {
    private static final Duration LEASE_DEFAULT = Duration.ofSeconds(30);
    private static final Duration HOLD_DEFAULT = Duration.ofDays(1);

    private final Broker broker;
    private final String prefix;
    private final AcquireOptions options;
    private final Duration holdMax;
    private final Map<String, Run> runs = new ConcurrentHashMap<>();

    /**
     * Creates a provider without a prefix, with a lease of 30 s and extensions for up to a day.
     *
     * @param broker stays the caller's to close
     */
    public TicketingLockProvider(Broker broker) {
        this(broker, "", LEASE_DEFAULT, HOLD_DEFAULT);
    }

    /**
     * Creates a provider.
     *
     * @param broker stays the caller's to close
     * @param prefix comes before the name of each lock
     * @param lease 1 to 250 whole seconds. The lock of a dead process is free within this time plus an eighth
     * @param holdMax up to when a lock can be extended, unless its {@code lockAtMostFor} is longer: whole seconds, from
     *     the lease to 30 days
     * @throws TicketingException.InvalidInput if a time is out of range
     */
    public TicketingLockProvider(Broker broker, String prefix, Duration lease, Duration holdMax) {
        this.broker = Objects.requireNonNull(broker, "broker");
        this.prefix = Objects.requireNonNull(prefix, "prefix");
        this.options = AcquireOptions.of(Duration.ZERO, lease).withHoldMax(holdMax);
        this.holdMax = holdMax;
    }

    /**
     * Tries once to take a lock for a job in this thread.
     *
     * @return empty if another job has the lock, or {@code lockAtLeastFor} of the last one has not passed
     * @throws LockException for any other obstacle, such as a server that does not allow long holds
     */
    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        String name = configuration.getName();
        Duration asked = Times.wholeSeconds(configuration.getLockAtMostFor());
        Duration bound = asked.compareTo(holdMax) > 0 ? asked : holdMax;

        Ticket ticket = null;
        try {
            String key = LockNames.key(prefix + name);
            long begunAt = System.nanoTime();
            ticket = Turns.acquire(broker, key, Times.TURN_WAIT_MAX, true, () -> options.withHoldMax(bound));

            Marker marker = new Marker(broker, key);
            marker.set(configuration.getLockAtLeastFor());
            // The marker may have waited for its turn or for a server.
            if (ticket.remaining().isZero()) {
                throw new TicketingException.InsufficientLease();
            }

            Run run = new Run(ticket, marker, begunAt + bound.toNanos(), ended -> runs.remove(name, ended));
            runs.put(name, run);
            return Optional.of(run.begin(configuration.getLockAtMostFor()));
        } catch (TicketingException failure) {
            if (ticket != null) {
                Run.release(ticket);
            }
            if (failure instanceof TicketingException.Timeout) {
                return Optional.empty();
            }
            throw new LockException("cannot lock \"" + name + "\": " + failure.getMessage(), failure);
        }
    }

    /**
     * The fencing token of the job that runs in this thread. Send it with every protected write.
     *
     * @param name the name of the job's lock
     * @return an unsigned 64-bit number
     * @throws IllegalStateException if this thread does not have that lock
     */
    public long token(String name) {
        Run run = runs.get(name);
        if (run == null || !run.isInThisThread()) {
            throw new IllegalStateException("this thread does not hold the lock \"" + name + "\"; ask inside the job");
        }
        return run.token();
    }
}
