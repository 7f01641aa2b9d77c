package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import ticketing.internal.Renewals;

/** A holder learns that its lease has ended, whatever the rest of the program is doing. */
@Isolated
@Timeout(60)
class LeaseEndTest {
    private static final long PATIENCE_SECONDS = 20;
    private static final Duration LEASE = Duration.ofSeconds(200);
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(20), LEASE);

    private final AtomicLong sleptMillis = new AtomicLong();
    private final CountDownLatch blocked = new CountDownLatch(1);
    private final Semaphore testOver = new Semaphore(0);
    private final ThreadShortage shortage = new ThreadShortage();
    private ScriptedServer server;
    private Broker broker;

    @BeforeEach
    void serve() throws Exception {
        server = ScriptedServer.single(friendly());
    }

    @AfterEach
    void close() throws Exception {
        shortage.isOn = false;
        shortage.remove();
        testOver.release();
        broker.close();
        server.close();
    }

    @Test
    void aSlowFallbackAfterAnUnrelatedTimeoutDoesNotHideTheEnd() throws Exception {
        connect(options -> options);
        CompletableFuture<Void> end = broker.acquire("k", TIMES).leaseEnd();

        CompletableFuture<Void> unrelated = new CompletableFuture<>();
        unrelated.whenComplete((result, failure) -> block());
        unrelated.orTimeout(1, TimeUnit.MILLISECONDS);
        blocked.await();

        sleptMillis.set(LEASE.toMillis());
        await(end);
    }

    @ParameterizedTest
    @ValueSource(strings = {"default executor", "direct executor", "closed broker"})
    void anotherHoldersSlowActionDoesNotHideTheEnd(String setUp) throws Exception {
        connect(options -> setUp.equals("direct executor") ? options.withCallbackExecutor(Runnable::run) : options);
        Duration shorter = LEASE.dividedBy(2);
        broker.acquire("slow", AcquireOptions.of(shorter, shorter)).leaseEnd().thenRun(this::block);
        CompletableFuture<Void> end = broker.acquire("k", TIMES).leaseEnd();
        if (setUp.equals("closed broker")) {
            broker.close();
        }

        sleptMillis.set(shorter.toMillis());
        blocked.await();

        sleptMillis.set(LEASE.toMillis());
        await(end);
    }

    @Test
    void theEndIsReportedWhileNoThreadCanStart() throws Exception {
        connectBeforeShortage();
        Ticket ticket = broker.acquire("k", TIMES);

        shortage.isOn = true;
        sleptMillis.set(LEASE.toMillis());
        await(ticket.leaseEnd());
    }

    @Test
    void cancellingDisarmsEarlierActionsButNotLaterOnes() throws Exception {
        connect(options -> options);
        Ticket ticket = broker.acquire("k", TIMES);
        AtomicBoolean hasRun = new AtomicBoolean();
        CompletableFuture<Void> action = ticket.leaseEnd().thenRun(() -> hasRun.set(true));

        ticket.leaseEnd().cancel(false);
        assertTrue(action.isCompletedExceptionally());

        sleptMillis.set(LEASE.toMillis());
        await(ticket.leaseEnd());
        assertFalse(hasRun.get());
    }

    @Test
    void theActionForALostHoldDoesNotRunOnTheReader() throws Exception {
        connect(options -> options.withCallbackExecutor(Runnable::run));
        Ticket ticket = broker.acquire("k", TIMES.withHoldMax(Duration.ofHours(1)));
        CompletableFuture<String> thread = ticket.leaseEnd().thenApply(end -> Thread.currentThread().getName());

        server.script(request -> request.peer().reply('N', request.requestId()));
        assertFalse(Renewals.renewNow(ticket));

        assertEquals("ticketing-lease-end", await(thread));
    }

    @Test
    void anIdleWatcherEndsWithItsBroker() throws Exception {
        Set<Thread> earlier = Thread.getAllStackTraces().keySet();
        connect(options -> options);
        try (Ticket ticket = broker.acquire("k", TIMES)) {
            ticket.leaseEnd();
        }
        List<Thread> watchers = Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().equals("ticketing-leases") && !earlier.contains(thread))
                .toList();
        assertFalse(watchers.isEmpty());

        broker.close();

        // The watcher of other tests' closed brokers may have started meanwhile.
        until(() -> watchers.stream().anyMatch(thread -> !thread.isAlive()), "the end of the watcher");
    }

    private void connect(UnaryOperator<BrokerOptions> change) {
        WallClock wallClock = new WallClock(() -> System.currentTimeMillis() + sleptMillis.get());
        broker = new Broker(change.apply(BrokerOptions.single(server.address())).checked(), wallClock);
    }

    /** Returns once both connections have started all their threads. */
    private void connectBeforeShortage() {
        shortage.set(true);
        connect(options -> options.withClientName("test"));
        until(() -> server.names.size() >= 2, "two connections");
    }

    private void block() {
        blocked.countDown();
        testOver.acquireUninterruptibly();
    }

    private static <T> T await(Future<T> future) throws Exception {
        return future.get(PATIENCE_SECONDS, TimeUnit.SECONDS);
    }

    /** Stops the test's thread and its descendants from creating threads, with the error that Java would throw. */
    private static final class ThreadShortage extends InheritableThreadLocal<Boolean> {
        volatile boolean isOn;

        @Override
        protected Boolean childValue(Boolean parent) {
            if (isOn) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            return parent;
        }
    }
}
