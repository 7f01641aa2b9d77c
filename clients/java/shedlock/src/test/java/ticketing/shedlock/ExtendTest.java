package ticketing.shedlock;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ElectionServer;
import ticketing.ErrorLog;
import ticketing.RealServer;

/** An extension succeeds if the server renews the job's lock, whether or not it grants new locks. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(120)
class ExtendTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final Duration SHORT_TIME = Duration.ofSeconds(5);
    /** The shortest {@code lockAtMostFor} that {@link KeepAliveLockProvider} accepts. */
    private static final Duration KEEP_ALIVE_TIME = Duration.ofSeconds(30);

    private static final int JOB_COUNT = 6;

    @Test
    void oneThreadKeepsSeveralJobsAliveDuringADrain() throws Exception {
        ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
        try (RealServer server = RealServer.withLongHolds(); ErrorLog log = new ErrorLog("kept-")) {
            LockProvider locks = new KeepAliveLockProvider(new TicketingLockProvider(server.broker()), thread);
            SimpleLock[] jobs = new SimpleLock[JOB_COUNT];
            for (int index = 0; index < JOB_COUNT; index++) {
                jobs[index] = lock(locks, "kept-" + index, KEEP_ALIVE_TIME);
            }

            server.drain();
            TimeUnit.SECONDS.sleep(KEEP_ALIVE_TIME.plus(SHORT_TIME).toSeconds());

            for (SimpleLock job : jobs) {
                job.unlock();
            }
            assertTrue(log.isEmpty(), "a lock ended before its job unlocked it");
        } finally {
            thread.shutdownNow();
        }
    }

    @Test
    void theRestOfTheMinimumSurvivesAnExtensionDuringADrain() throws Exception {
        try (RealServer server = RealServer.withLongHolds(); ErrorLog log = new ErrorLog("remainder")) {
            LockProvider locks = new TicketingLockProvider(server.broker());
            SimpleLock lock = locks.lock(new LockConfiguration(Instant.now(), "remainder", HOUR, HOUR)).orElseThrow();
            // KeepAliveLockProvider asks for the rest of the minimum, plus any delay of its own timer.
            Instant minimumEnd = Instant.now().plus(HOUR).plusSeconds(1);
            server.drain();

            lock.extend(HOUR.multipliedBy(2), Duration.between(Instant.now(), minimumEnd)).orElseThrow().unlock();

            assertTrue(log.isEmpty(), "the minimum was dropped");
        }
    }

    @Test
    void aDrainThatRefusesTheMinimumIsLoggedAndTheJobKeepsItsLock() throws Exception {
        try (RealServer server = RealServer.withLongHolds(); ErrorLog log = new ErrorLog("drained")) {
            SimpleLock lock = lock(new TicketingLockProvider(server.broker()), "drained", HOUR);
            server.drain();

            lock.extend(HOUR, Duration.ofMinutes(1)).orElseThrow().unlock();

            assertTrue(log.next().contains("lockAtLeastFor"));
            assertTrue(log.isEmpty());
        }
    }

    @Test
    void anExtensionFailsIfNoLeaderIsElectedWithinTheLease() throws Exception {
        try (ElectionServer server = new ElectionServer()) {
            LockProvider locks = new TicketingLockProvider(server.broker(), "", Duration.ofSeconds(10), HOUR);
            SimpleLock lock = lock(locks, "leaderless", HOUR);
            server.loseLeader();

            assertTrue(lock.extend(Duration.ofMinutes(1), Duration.ZERO).isEmpty());
        }
    }

    @Test
    void anExtensionWaitsForAnElectionEvenBeyondTheOldLockAtMostFor() throws Exception {
        try (ElectionServer server = new ElectionServer()) {
            SimpleLock lock = lock(new TicketingLockProvider(server.broker()), "election", SHORT_TIME);
            server.loseLeader();

            FutureTask<Optional<SimpleLock>> extension = new FutureTask<>(() -> lock.extend(HOUR, Duration.ZERO));
            new Thread(extension).start();
            assertThrows(TimeoutException.class, () -> extension.get(SHORT_TIME.toSeconds() + 2, TimeUnit.SECONDS));

            server.electLeader();
            assertTrue(extension.get().isPresent());
        }
    }

    @Test
    void anExtensionFailsOnceAnOperatorHasFreedTheKey() throws Exception {
        try (RealServer server = RealServer.withLongHolds()) {
            TicketingLockProvider locks = new TicketingLockProvider(server.broker());
            SimpleLock lock = lock(locks, "freed", HOUR);
            server.release("freed", locks.token("freed"));

            assertTrue(lock.extend(HOUR, Duration.ZERO).isEmpty());
        }
    }

    @Test
    void anExtensionThatThrowsLeavesLockAtMostForAsItWas() throws Exception {
        try (ElectionServer server = new ElectionServer(); ErrorLog log = new ErrorLog("unchanged")) {
            SimpleLock lock = lock(new TicketingLockProvider(server.broker()), "unchanged", SHORT_TIME);
            server.broker().close();

            assertThrows(LockException.class, () -> lock.extend(HOUR, Duration.ZERO));
            assertTrue(log.next().contains("has reached lockAtMostFor"));
        }
    }

    private static SimpleLock lock(LockProvider locks, String name, Duration atMost) {
        return locks.lock(new LockConfiguration(Instant.now(), name, atMost, Duration.ZERO)).orElseThrow();
    }
}
