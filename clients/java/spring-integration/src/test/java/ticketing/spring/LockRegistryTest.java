package ticketing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ConcurrentModificationException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.dao.CannotAcquireLockException;
import org.springframework.integration.leader.Context;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.support.leader.LockRegistryLeaderInitiator;
import org.springframework.integration.support.locks.ExpirableLockRegistry;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Crowd;
import ticketing.ErrorLog;
import ticketing.RealServer;
import ticketing.RoundsServer;
import ticketing.StalledServer;
import ticketing.TicketingException;

/** The registry with Spring Integration and a real server. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class LockRegistryTest {
    private static final Duration LEASE = Duration.ofSeconds(3);
    private static final Duration HOUR = Duration.ofHours(1);

    private static RealServer server;

    private final TicketingLockRegistry locks = host(server.broker());
    private final TicketingLockRegistry rival = host(server.broker());

    @BeforeAll
    static void start() throws Exception {
        server = RealServer.withLongHolds();
    }

    @AfterAll
    static void stop() throws Exception {
        server.close();
    }

    @Test
    void aLockOutlastsItsLeaseAndBelongsToItsThread() throws Exception {
        TicketingLock lock = locks.obtain("long");
        lock.lock();
        assertTrue(locks.obtain("long").tryLock());
        lock.unlock();
        assertFalse(rival.obtain("long").tryLock(LEASE.toSeconds() + 1, TimeUnit.SECONDS));
        assertFalse(inThread(lock::tryLock).get());
        ExecutionException stranger = assertThrows(ExecutionException.class, inThread(lock::token)::get);
        assertInstanceOf(IllegalStateException.class, stranger.getCause());
        locks.renewLock("long");
        lock.unlock();
        assertThrows(IllegalStateException.class, lock::unlock);
        assertTrue(rival.obtain("long").tryLock());
    }

    @Test
    void everyUseOfALostLockTellsOfTheLoss() throws Exception {
        TicketingLock lock = locks.obtain("lost lock");
        lock.lock();
        server.release("app:lost%20lock", lock.token());
        TimeUnit.SECONDS.sleep(LEASE.toSeconds());
        assertThrows(IllegalStateException.class, () -> locks.renewLock("lost lock"));
        assertThrows(ConcurrentModificationException.class, lock::lock);
        assertThrows(ConcurrentModificationException.class, lock::tryLock);
        assertThrows(ConcurrentModificationException.class, () -> lock.tryLock(1, TimeUnit.SECONDS));
        assertThrows(ConcurrentModificationException.class, () -> lock.tryLock(Duration.ZERO, LEASE));
        assertThrows(ConcurrentModificationException.class, lock::unlock);
        assertTrue(lock.tryLock());
    }

    @Test
    void unlockTellsOfALossBeforeTheNextRenewal() throws Exception {
        TicketingLock lock = new TicketingLockRegistry(server.broker(), HOUR).obtain("early");
        lock.lock();
        server.release("early", lock.token());
        assertThrows(ConcurrentModificationException.class, lock::unlock);
    }

    @Test
    void aReleaseThatIsRepeatedBecauseTheServerStalledIsNoLoss() throws Exception {
        try (StalledServer stalled = new StalledServer(); ErrorLog log = new ErrorLog("stalled")) {
            assertEquals("done", new TicketingLockRegistry(stalled.broker(), HOUR).executeLocked("stalled", () -> {
                return "done";
            }));
            assertTrue(log.isEmpty());
        }
    }

    @Test
    void aWaitAbove255SecondsKeepsItsPlace() throws Exception {
        try (RoundsServer endless = new RoundsServer(); RoundsServer bounded = new RoundsServer()) {
            new TicketingLockRegistry(endless.broker(), HOUR).obtain("rounds").lock();
            assertTrue(new TicketingLockRegistry(bounded.broker(), HOUR).obtain("rounds").tryLock(5, TimeUnit.MINUTES));
            assertTrue(endless.keptThePlace() && bounded.keptThePlace());
        }
    }

    @Test
    void aLockNeedsNoThreadOfTheCallbackExecutor() throws Exception {
        Broker broker = server.broker(options -> options.withCallbackExecutor(neverRun -> {}));
        TicketingLock lock = host(broker).obtain("starved");
        assertTrue(inThread(() -> {
            lock.lock();
            lock.unlock();
            return lock.tryLock();
        }).get(30, TimeUnit.SECONDS));
    }

    @Test
    void aThreadWaitsItsTurnWhileTheBrokerIsFull() throws Exception {
        Broker broker = server.broker(options -> options.withPendingCountMax(1));
        rival.obtain("busy").lock();
        broker.acquireAsync("app:busy", AcquireOptions.of(Duration.ofSeconds(1), LEASE));
        assertTrue(host(broker).obtain("free").tryLock());
    }

    @Test
    void aCrowdWaitsInOrderWithoutPolling() throws Exception {
        Crowd.assertWaitsInOrder((broker, key) -> {
            TicketingLock lock = new TicketingLockRegistry(broker, HOUR).obtain(key);
            lock.lock();
            lock.unlock();
        });
    }

    @Test
    void aCrowdLeavesRoomForATryAndForTheSecondLockOfItsHolder() throws Exception {
        int pendingCountMax = 64;
        try (Broker broker = server.broker(options -> options.withPendingCountMax(pendingCountMax))) {
            var registry = new TicketingLockRegistry(broker, HOUR);
            registry.obtain("sale").lock();
            for (int count = 0; count <= pendingCountMax; count++) {
                Crowd.join(() -> registry.obtain("sale").tryLock(1, TimeUnit.MINUTES));
            }
            assertTrue(registry.obtain("account").tryLock(20, TimeUnit.SECONDS));
            assertTrue(inThread(registry.obtain("unrelated")::tryLock).get());
        }
    }

    @Test
    void aCrowdOfHoldersLeavesRoomForOtherKeysInASmallBroker() throws Exception {
        int pendingCountMax = 8;
        try (Broker broker = server.broker(options -> options.withPendingCountMax(pendingCountMax))) {
            var registry = new TicketingLockRegistry(broker, HOUR);
            registry.obtain("stock").lock();
            for (int count = 0; count <= pendingCountMax; count++) {
                TicketingLock cart = registry.obtain("cart-" + count);
                Crowd.join(cart::lock, () -> registry.obtain("stock").tryLock(1, TimeUnit.MINUTES));
            }
            broker.acquire("receipt", AcquireOptions.of(Duration.ZERO, Duration.ofMinutes(1))).release();
            assertTrue(registry.obtain("ledger").tryLock(20, TimeUnit.SECONDS));
            assertFalse(inThread(registry.obtain("stock")::tryLock).get());
        }
    }

    @Test
    void aBrokerThatStaysFullIsAnErrorAndNoContention() {
        Broker broker = server.broker(options -> options.withPendingCountMax(1));
        rival.obtain("crowded").lock();
        broker.acquireAsync("app:crowded", AcquireOptions.of(Duration.ofMinutes(1), LEASE));
        Exception refusal = assertThrows(CannotAcquireLockException.class, host(broker).obtain("vacant")::tryLock);
        assertInstanceOf(TicketingException.ClientCapacity.class, refusal.getCause());
    }

    @Test
    void theRegistryIsFoundAsAnExpirableOneAndKeepsItsHeldLocks() {
        try (var application = new GenericApplicationContext()) {
            application.registerBean(TicketingLockRegistry.class, () -> locks);
            application.refresh();
            locks.obtain("kept").lock();
            application.getBean(ExpirableLockRegistry.class).expireUnusedOlderThan(0);
            assertFalse(rival.obtain("kept").tryLock());
            locks.obtain("kept").unlock();
        }
    }

    @Test
    void aStoredLockIsFoundAgainAndALoggedOneNamesItsKey() {
        Set<TicketingLock> stored = Set.of(locks.obtain("a"), locks.obtain("b"), rival.obtain("a"));
        assertTrue(stored.contains(locks.obtain("a")));
        assertEquals("TicketingLock[key=app:a]", locks.obtain("a").toString());
    }

    @Test
    void enteringAgainWithoutATimeToLiveRemovesIt() throws Exception {
        TicketingLock lock = locks.obtain("nested");
        lock.lock(Duration.ofSeconds(2));
        lock.lock();
        assertFalse(rival.obtain("nested").tryLock(3, TimeUnit.SECONDS));
        lock.unlock();
        lock.unlock();
    }

    @Test
    void anInterruptDoesNotEndTheWaitOfLock() throws Exception {
        rival.obtain("patient").lock();
        FutureTask<Boolean> wait = new FutureTask<>(() -> {
            locks.obtain("patient").lock();
            return Thread.interrupted();
        });
        Thread waiter = new Thread(wait);
        waiter.start();
        while (waiter.getState() != Thread.State.TIMED_WAITING) {
            TimeUnit.MILLISECONDS.sleep(10);
        }
        waiter.interrupt();
        rival.obtain("patient").unlock();
        assertTrue(wait.get());
    }

    @Test
    void aLeaderThatLosesItsHoldIsRevokedAndCanLeadAgain() throws Exception {
        BlockingQueue<Long> tokens = new LinkedBlockingQueue<>();
        var election = new LockRegistryLeaderInitiator(locks, new DefaultCandidate("a", "boss") {
            @Override
            public void onGranted(Context context) {
                tokens.add(locks.obtain("boss").token());
            }

            @Override
            public void onRevoked(Context context) {
                tokens.add(0L);
            }
        });
        election.start();
        long first = tokens.take();
        server.release("app:boss", first);
        assertEquals(0, tokens.take());
        assertTrue(Long.compareUnsigned(tokens.take(), first) > 0);
        election.stop();
        assertTrue(rival.obtain("boss").tryLock(30, TimeUnit.SECONDS));
    }

    @Test
    void atHoldMaxTheLeaderIsRevokedBeforeAnotherGetsTheLock() throws Exception {
        Duration lease = Duration.ofSeconds(5);
        BlockingQueue<String> events = new LinkedBlockingQueue<>();
        var registry = new TicketingLockRegistry(server.broker(), "app:", lease, lease);
        var election = new LockRegistryLeaderInitiator(registry, new DefaultCandidate("a", "bounded") {
            @Override
            public void onGranted(Context context) {
                events.add("granted");
            }

            @Override
            public void onRevoked(Context context) {
                // A leader needs some time to stop its work.
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(200));
                events.add("revoked");
            }
        });
        election.start();
        assertEquals("granted", events.take());
        rival.obtain("bounded").lock();
        assertEquals("revoked", events.poll());
        rival.obtain("bounded").unlock();
        assertEquals("granted", events.take());
        election.stop();
    }

    @Test
    void holdMaxEndsALockWhoseThreadHangs() throws Exception {
        var registry = new TicketingLockRegistry(server.broker(), "app:", LEASE, LEASE);
        registry.obtain("once").lock();
        registry.obtain("twice").lock();
        registry.obtain("twice").lock();
        rival.obtain("once").lock();
        assertThrows(ConcurrentModificationException.class, registry.obtain("once")::unlock);
        rival.obtain("twice").lock();
    }

    @Test
    void anElectionThatCannotWorkIsLoggedOnce() throws Exception {
        try (RealServer plain = RealServer.withDefaults(); ErrorLog log = new ErrorLog("app:never")) {
            var election = new LockRegistryLeaderInitiator(host(plain.broker()), new DefaultCandidate("a", "never"));
            election.start();
            assertTrue(log.next().contains("TICKETING_LONG_HOLDS"));
            TimeUnit.MILLISECONDS.sleep(500);
            election.stop();
            assertTrue(log.isEmpty());
        }
    }

    @Test
    void threeHostsRunAShortJobAndOneBeyondTheLeaseOnce() throws Exception {
        List<TicketingLockRegistry> hosts = List.of(locks, rival, host(server.broker()));
        for (long jobSeconds : List.of(0L, LEASE.toSeconds() + 1)) {
            CyclicBarrier tried = new CyclicBarrier(hosts.size());
            List<FutureTask<Boolean>> runs = hosts.stream().map(host -> inThread(() -> {
                boolean locked = host.obtain("job").tryLock(jobSeconds, TimeUnit.SECONDS);
                tried.await();
                if (locked) {
                    host.obtain("job").unlock();
                }
                return locked;
            })).toList();
            int count = 0;
            for (FutureTask<Boolean> run : runs) {
                count += run.get() ? 1 : 0;
            }
            assertEquals(1, count);
        }
    }

    @Test
    void aTimeToLiveEndsTheLockAndCanBeRenewedUpToTheBound() throws Exception {
        TicketingLock lock = locks.obtain("ttl");
        assertThrows(IllegalArgumentException.class, () -> lock.lock(HOUR.plusSeconds(1)));
        lock.lock(Duration.ofSeconds(2));
        locks.renewLock("ttl", Duration.ofMinutes(1));
        assertThrows(IllegalStateException.class, () -> locks.renewLock("ttl", HOUR));
        assertFalse(rival.obtain("ttl").tryLock(3, TimeUnit.SECONDS));
        locks.renewLock("ttl", Duration.ofMillis(500));
        assertTrue(rival.obtain("ttl").tryLock(30, TimeUnit.SECONDS));
        assertThrows(ConcurrentModificationException.class, lock::unlock);
    }

    @Test
    void withARenewalSchedulerALockOutlastsItsTimeToLive() throws Exception {
        locks.setRenewalTaskScheduler(new ThreadPoolTaskScheduler());
        assertTrue(locks.obtain("renewed").tryLock(Duration.ZERO, Duration.ofMillis(100)));
        assertFalse(rival.obtain("renewed").tryLock(1, TimeUnit.SECONDS));
        locks.obtain("renewed").unlock();
    }

    @Test
    void aWaitIsRepeatedAndOnlyTheInterruptibleOneEndsWithAnInterrupt() throws Exception {
        Holdings shortWaits = new Holdings(server.broker(), LEASE, HOUR, Duration.ofSeconds(1));
        TicketingLock lock = new TicketingLock(shortWaits, "app:w");
        rival.obtain("w").lock(Duration.ofSeconds(4));
        Thread waiter = Thread.currentThread();
        inThread(() -> {
            TimeUnit.MILLISECONDS.sleep(200);
            waiter.interrupt();
            return null;
        });
        assertThrows(InterruptedException.class, lock::lockInterruptibly);
        assertFalse(waiter.isInterrupted());
        waiter.interrupt();
        lock.lock();
        lock.unlock();
        assertTrue(Thread.interrupted());
    }

    @Test
    void aDefaultServerAndANameThatIsNoStringAreErrors() throws Exception {
        try (RealServer plain = RealServer.withDefaults()) {
            TicketingLock lock = host(plain.broker()).obtain("k");
            Exception refusal = assertThrows(CannotAcquireLockException.class, lock::tryLock);
            assertInstanceOf(TicketingException.HoldRefused.class, refusal.getCause());
        }
        assertThrows(IllegalArgumentException.class, () -> locks.obtain(new Object()));
    }

    @Test
    void theReadmeShowsAnExampleThatRuns() throws Exception {
        String source = Files.readString(Path.of("src/test/java/ticketing/spring/Example.java"));
        assertTrue(Files.readString(Path.of("README.md")).contains(source.substring(source.indexOf("class "))));
        assertTrue(Example.importOrders(server.broker()).matches("imported with fencing token [1-9]\\d*"));
    }

    private static <T> FutureTask<T> inThread(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    private static TicketingLockRegistry host(Broker broker) {
        return new TicketingLockRegistry(broker, "app:", LEASE, HOUR);
    }
}
