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
 * A ShedLock provider that keeps its locks in Ticketing. Leases are renewed automatically, so the servers must run with
 * {@code TICKETING_LONG_HOLDS=true}. Thread-safe.
 *
 * <p>If a lock is lost or reaches {@code lockAtMostFor}, the provider logs an error. A lost lock also interrupts the
 * job, if it was started by {@code SchedulerLock} or {@code DefaultLockingTaskExecutor}.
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
     * Creates a provider with no key prefix and a lease of 30 s. Its locks can be extended to a total of one day.
     *
     * @param broker the broker to use, which you remain responsible for closing
     */
    public TicketingLockProvider(Broker broker) {
        this(broker, "", LEASE_DEFAULT, HOLD_DEFAULT);
    }

    /**
     * Creates a provider with a custom key prefix and times.
     *
     * @param broker the broker to use, which you remain responsible for closing
     * @param prefix the text to put in front of each lock's name
     * @param lease 1 to 250 whole seconds. If the process dies, its locks are freed within this time plus an eighth
     * @param holdMax the total time to which {@code extend} can prolong a lock: whole seconds, from the lease to 30
     *     days. If a job's {@code lockAtMostFor} is longer, that is the limit instead
     * @throws TicketingException.InvalidInput if a time is out of range
     */
    public TicketingLockProvider(Broker broker, String prefix, Duration lease, Duration holdMax) {
        this.broker = Objects.requireNonNull(broker, "broker");
        this.prefix = Objects.requireNonNull(prefix, "prefix");
        this.options = AcquireOptions.of(Duration.ZERO, lease).withHoldMax(holdMax);
        this.holdMax = holdMax;
    }

    /**
     * Tries to acquire a job's lock, without waiting for another holder to finish.
     *
     * @return the lock, or empty if another run holds it or the previous run's {@code lockAtLeastFor} has not passed
     * @throws LockException for any other failure, such as a server that does not allow long holds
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
            // The lock may have been lost while the marker was waiting for its turn or for a server.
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
