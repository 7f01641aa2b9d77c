package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.net.ServerSocket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinPool.ForkJoinWorkerThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import ticketing.internal.Turns;

/** Blocking calls in a pool with one thread, which is what the common pool has on two processors. */
@Timeout(60)
class ForkJoinPoolTest {
    private static final long PATIENCE_SECONDS = 20;

    @Test
    void anAcquireLetsOtherTasksRunAndCanBeInterrupted() throws Exception {
        try (ForkJoinPool pool = new ForkJoinPool(1);
                ScriptedServer server = ScriptedServer.single(occupied());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            CompletableFuture<Thread> waiter = new CompletableFuture<>();
            CompletableFuture<Void> call = CompletableFuture.runAsync(() -> {
                waiter.complete(Thread.currentThread());
                broker.acquire("k", Crowd.TIMES);
            }, pool);
            assertRunsAnotherTask(pool);

            waiter.get().interrupt();
            Throwable failure = assertThrows(ExecutionException.class, call::get).getCause();
            assertInstanceOf(TicketingException.Cancelled.class, failure);
        }
    }

    @Test
    void aProgramsOwnPoolGetsMoreSpareThreadsThanTheCommonPool() throws Exception {
        try (ForkJoinPool pool = new ForkJoinPool(1);
                ScriptedServer server = ScriptedServer.single(occupied());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            for (int task = 0; task < Limits.COMMON_POOL_SPARE_COUNT_DEFAULT; task++) {
                CompletableFuture.runAsync(() -> broker.acquire("k", Crowd.TIMES), pool);
            }
            assertRunsAnotherTask(pool);
        }
    }

    @Test
    void aWaitForAConnectionLetsOtherTasksRun() throws Exception {
        try (ForkJoinPool pool = new ForkJoinPool(1);
                ServerSocket silent = ScriptedServer.socket(0);
                Broker broker = Broker.connect(BrokerOptions.single("127.0.0.1:" + silent.getLocalPort()))) {
            CompletableFuture.runAsync(() -> broker.awaitReady(Crowd.MINUTE), pool);
            assertRunsAnotherTask(pool);
        }
    }

    @Test
    void anAdaptersWaitForItsTurnLetsOtherTasksRun() throws Exception {
        try (ForkJoinPool pool = new ForkJoinPool(1); Crowd crowd = new Crowd()) {
            // The first call waits for a permit of the broker, and the second for a place in its Headroom.
            Runnable call = () -> Turns.acquire(crowd.broker, "k", Crowd.MINUTE, false, () -> Crowd.TIMES);
            CompletableFuture.runAsync(call, pool);
            CompletableFuture.runAsync(call, pool);
            assertRunsAnotherTask(pool);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"pool's limit", "process limit"})
    void anAcquireSucceedsWithoutASpareThread(String limit) throws Exception {
        AtomicInteger threadCount = new AtomicInteger();
        ForkJoinWorkerThreadFactory threads = owner -> {
            if (threadCount.incrementAndGet() > 1) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            return ForkJoinPool.defaultForkJoinWorkerThreadFactory.newThread(owner);
        };
        int countMax = limit.equals("pool's limit") ? 1 : 2;
        ForkJoinPool pool = new ForkJoinPool(1, threads, null, true, 1, countMax, 1, null, 1, TimeUnit.HOURS);

        try (ScriptedServer server = ScriptedServer.single(occupied());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            var call = CompletableFuture.supplyAsync(() -> broker.acquire("k", Crowd.TIMES), pool);
            until(() -> !server.requests.isEmpty(), "the request");
            server.requests.forEach(friendly());
            assertEquals(ReleaseOutcome.RELEASED, call.get().release());
        } finally {
            // Java's close() never returns for a pool whose spare thread has failed to start.
            pool.shutdownNow();
        }
    }

    private static void assertRunsAnotherTask(ForkJoinPool pool) throws Exception {
        CompletableFuture.runAsync(() -> {}, pool).get(PATIENCE_SECONDS, TimeUnit.SECONDS);
    }
}
