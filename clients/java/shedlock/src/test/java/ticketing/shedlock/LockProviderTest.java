package ticketing.shedlock;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.LockingTaskExecutor.Task;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Crowd;
import ticketing.ErrorLog;
import ticketing.LateGrantServer;
import ticketing.RealServer;
import ticketing.StalledServer;
import ticketing.TicketingException;

/** The provider with ShedLock's executor and a real server. */
@Execution(ExecutionMode.CONCURRENT)
class LockProviderTest {
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final Duration HOUR = Duration.ofHours(1);
    private static final long JOB_SECONDS =
            Long.parseLong(System.getenv().getOrDefault("TICKETING_TEST_JOB_SECONDS", "6"));

    private static RealServer server;

    private final TicketingLockProvider locks = host(server.broker());
    private final TicketingLockProvider rival = host(server.broker());

    @BeforeAll
    static void start() throws Exception {
        server = RealServer.withLongHolds();
    }

    @AfterAll
    static void stop() throws Exception {
        server.close();
    }

    @Test
    void threeHostsRunAnInstantJobOnce() throws Exception {
        assertEquals(1, runsOnThreeHosts("instant", Duration.ofSeconds(30), 0));
    }

    @Test
    void threeHostsRunAJobLongerThanTheLeaseOnce() throws Exception {
        assertEquals(1, runsOnThreeHosts("long", Duration.ZERO, JOB_SECONDS));
        locks.lock(job("long")).orElseThrow().unlock();
    }

    @Test
    void aLostHoldInterruptsTheJob() {
        assertThrows(InterruptedException.class, () -> execute(locks, job("lost job"), () -> {
            server.release("app:lost%20job", locks.token("lost job"));
            TimeUnit.SECONDS.sleep(30);
        }));
        assertThrows(IllegalStateException.class, () -> locks.token("lost job"));
    }

    @Test
    void aLostHoldInterruptsAJobWhileTheCallbackExecutorIsExhausted() {
        TicketingLockProvider host = host(server.broker(options -> options.withCallbackExecutor(neverRun -> {})));
        assertThrows(InterruptedException.class, () -> execute(host, job("starved"), () -> {
            server.release("app:starved", host.token("starved"));
            TimeUnit.SECONDS.sleep(30);
        }));
    }

    @Test
    void aReleaseThatIsRepeatedBecauseTheServerStalledIsNoLoss() throws Throwable {
        try (StalledServer stalled = new StalledServer(); ErrorLog log = new ErrorLog("stalled")) {
            execute(new TicketingLockProvider(stalled.broker()), job("stalled", HOUR, Duration.ofMinutes(1)), () -> {});
            assertTrue(log.isEmpty());
        }
    }

    @Test
    void aLockThatEndsWhileTheMinimumIsLookedUpBeginsNoJob() throws Exception {
        try (LateGrantServer late = new LateGrantServer()) {
            TicketingLockProvider host = new TicketingLockProvider(late.broker(), "", LateGrantServer.LEASE, HOUR);
            LockException failure = assertThrows(LockException.class, () -> host.lock(job("overtaken")));
            assertInstanceOf(TicketingException.InsufficientLease.class, failure.getCause());
        }
    }

    @Test
    void aLossThatOnlyTheReleaseRevealsIsLogged() throws Throwable {
        TicketingLockProvider host = new TicketingLockProvider(server.broker());
        try (ErrorLog log = new ErrorLog("revealed")) {
            execute(host, job("revealed"), () -> server.release("revealed", host.token("revealed")));
            assertTrue(log.next().contains("another host may"));
        }
    }

    @Test
    @Timeout(60)
    void aJobWaitsItsTurnWhileTheBrokerIsFull() throws Throwable {
        Broker broker = server.broker(options -> options.withPendingCountMax(1));
        SimpleLock busy = rival.lock(job("busy")).orElseThrow();
        broker.acquireAsync("app:busy", AcquireOptions.of(Duration.ofSeconds(1), LEASE));
        assertTrue(new DefaultLockingTaskExecutor(host(broker)).executeWithLock(() -> 1, job("free")).wasExecuted());
        busy.unlock();
    }

    @Test
    @Timeout(60)
    void aCrowdWaitsInOrderWithoutPolling() throws Exception {
        Crowd.assertWaitsInOrder(
                (broker, key) -> new TicketingLockProvider(broker).lock(job(key)).orElseThrow().unlock());
    }

    @Test
    @Timeout(60)
    void theInterruptOfALostJobEndsWithTheJob() throws Throwable {
        execute(locks, job("deaf"), () -> {
            server.release("app:deaf", locks.token("deaf"));
            while (!Thread.currentThread().isInterrupted()) {
                LockSupport.park();
            }
        });
        assertFalse(Thread.interrupted());
    }

    @Test
    void aThreadThatLockedWithoutTheExecutorMayHaveGoneOnAndIsNotInterrupted() throws Throwable {
        try (ErrorLog log = new ErrorLog("app:handed")) {
            execute(locks, job("outer"), () -> {
                SimpleLock lock = locks.lock(job("handed")).orElseThrow();
                server.release("app:handed", locks.token("handed"));
                assertTrue(log.next().contains("was lost"));
                assertTrue(lock.extend(HOUR, Duration.ZERO).isEmpty());
                assertFalse(Thread.interrupted());
            });
        }
    }

    @Test
    void lockAtMostForFreesTheLockAndLeavesTheJobAlone() throws Throwable {
        // The second one ends with the bound of its hold.
        for (TicketingLockProvider host :
                List.of(locks, new TicketingLockProvider(server.broker(), "app:", LEASE, LEASE))) {
            try (ErrorLog log = new ErrorLog("app:most")) {
                execute(host, job("most", LEASE, Duration.ZERO), () -> {
                    assertTrue(log.next().contains("has reached lockAtMostFor"));
                    server.broker().acquire("app:most", AcquireOptions.of(Duration.ofSeconds(30), LEASE)).close();
                    assertFalse(Thread.interrupted());
                });
            }
        }
    }

    @Test
    void aLockThatHasRunOutIsFreeWhenItsExtensionFails() throws Exception {
        SimpleLock lock = locks.lock(job("over", Duration.ofMillis(1), Duration.ZERO)).orElseThrow();
        TimeUnit.MILLISECONDS.sleep(2);
        assertTrue(lock.extend(HOUR, Duration.ZERO).isEmpty());
        rival.lock(job("over")).orElseThrow().unlock();
        lock.unlock();
    }

    @Test
    void theThreadIsLeftAloneAfterUnlock() throws Exception {
        SimpleLock lock = locks.lock(job("done", Duration.ofSeconds(2), Duration.ZERO)).orElseThrow();
        lock.unlock();
        assertThrows(IllegalStateException.class, lock::unlock);
        TimeUnit.SECONDS.sleep(LEASE.toSeconds() + 1);
        assertFalse(Thread.interrupted());
    }

    @Test
    void anExtensionMovesBothTimesUpToTheBound() throws Throwable {
        execute(locks, job("extended", Duration.ofSeconds(2), Duration.ofSeconds(1)), () -> {
            LockExtender.extendActiveLock(Duration.ofMinutes(1), Duration.ofMinutes(1));
            assertThrows(
                    LockExtender.LockCanNotBeExtendedException.class,
                    () -> LockExtender.extendActiveLock(HOUR.multipliedBy(2), Duration.ZERO));
            TimeUnit.SECONDS.sleep(3);
        });
        assertTrue(rival.lock(job("extended")).isEmpty());
    }

    @Test
    void theMinimumEndsOnTimeAndMayBeLongerThanAnyLease() throws Exception {
        locks.lock(job("short", HOUR, Duration.ofMillis(1_500))).orElseThrow().unlock();
        locks.lock(job("hour", HOUR, HOUR)).orElseThrow().unlock();
        TimeUnit.SECONDS.sleep(4);
        rival.lock(job("short")).orElseThrow().unlock();
        assertTrue(rival.lock(job("hour")).isEmpty());
    }

    @Test
    void aDefaultServerAndTooLongATimeAreErrors() throws Exception {
        try (RealServer plain = RealServer.withDefaults()) {
            LockException refusal = assertThrows(LockException.class, () -> host(plain.broker()).lock(job("k")));
            assertInstanceOf(TicketingException.HoldRefused.class, refusal.getCause());
        }
        assertThrows(LockException.class, () -> locks.lock(job("k", Duration.ofDays(31), Duration.ZERO)));
    }

    @Test
    void theReadmeShowsAnExampleThatRuns() throws Exception {
        String source = Files.readString(Path.of("src/test/java/ticketing/shedlock/Example.java"));
        assertTrue(Files.readString(Path.of("README.md")).contains(source.substring(source.indexOf("class "))));
        Example.report(server.broker());
        assertTrue(new TicketingLockProvider(server.broker()).lock(job("daily report")).isEmpty());
    }

    /** The hosts begin 2 s apart, and each closes its broker when it is done. */
    private static int runsOnThreeHosts(String name, Duration atLeast, long jobSeconds) throws Exception {
        List<FutureTask<Boolean>> hosts = new ArrayList<>();
        for (Broker broker : List.of(server.broker(), server.broker(), server.broker())) {
            TimeUnit.SECONDS.sleep(hosts.isEmpty() ? 0 : 2);
            FutureTask<Boolean> host = new FutureTask<>(() -> {
                try (broker) {
                    return new DefaultLockingTaskExecutor(host(broker))
                            .executeWithLock(() -> sleep(jobSeconds), job(name, HOUR, atLeast))
                            .wasExecuted();
                } catch (Throwable failure) {
                    throw new AssertionError(failure);
                }
            });
            hosts.add(host);
            new Thread(host).start();
        }
        int runs = 0;
        for (FutureTask<Boolean> host : hosts) {
            runs += host.get(jobSeconds + 60, TimeUnit.SECONDS) ? 1 : 0;
        }
        return runs;
    }

    private static long sleep(long seconds) throws InterruptedException {
        TimeUnit.SECONDS.sleep(seconds);
        return seconds;
    }

    private static void execute(TicketingLockProvider host, LockConfiguration job, Task task) throws Throwable {
        new DefaultLockingTaskExecutor(host).executeWithLock(task, job);
    }

    private static TicketingLockProvider host(Broker broker) {
        return new TicketingLockProvider(broker, "app:", LEASE, HOUR);
    }

    private static LockConfiguration job(String name) {
        return job(name, HOUR, Duration.ZERO);
    }

    private static LockConfiguration job(String name, Duration atMost, Duration atLeast) {
        return new LockConfiguration(Instant.now(), name, atMost, atLeast);
    }
}
