package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;
import ticketing.ScriptedServer.Received;

/** A program whose shared threads are all taken. */
@Isolated
@Timeout(60)
class ExhaustedPoolTest {
    private static final Duration LEASE = Duration.ofSeconds(3);
    /** Three quarters of the common pool's spare threads. */
    private static final int WAITER_COUNT_MIN = 192;
    private static final long QUIET_MILLIS = 300;

    @Test
    void aHoldIsRenewedAndItsLossReportedWithoutAThreadOfTheCommonPool() throws Exception {
        ForkJoinPool pool = ForkJoinPool.commonPool();
        CountDownLatch taken = new CountDownLatch(pool.getParallelism());
        Semaphore over = new Semaphore(0);
        RealServer server = RealServer.withLongHolds();
        try {
            for (int thread = 0; thread < pool.getParallelism(); thread++) {
                pool.execute(() -> {
                    taken.countDown();
                    over.acquireUninterruptibly();
                });
            }
            taken.await();
            Broker broker = server.broker(options -> options.withCallbackExecutor(pool));
            Ticket ticket = broker.acquire("k", AcquireOptions.of(LEASE, LEASE).withHoldMax(Duration.ofHours(1)));
            AcquireOptions beyondTheLease = AcquireOptions.of(LEASE.plusSeconds(1), LEASE);
            assertThrows(TicketingException.Timeout.class, () -> broker.acquire("k", beyondTheLease));
            server.release("k", ticket.token());
            ticket.leaseEnd().get();
            assertEquals(ReleaseOutcome.NOT_HELD, ticket.release());
        } finally {
            over.release(pool.getParallelism());
            server.close(); // Process.onExit needs the common pool.
        }
    }

    /** The second run shows that the waiters of the first have returned their spare threads. */
    @RepeatedTest(2)
    void waitersLeaveSpareThreadsOfTheCommonPoolToTheHolder() throws Exception {
        ForkJoinPool pool = ForkJoinPool.commonPool();
        int taskCount = Limits.COMMON_POOL_SPARE_COUNT_DEFAULT + pool.getParallelism();
        CountDownLatch ended = new CountDownLatch(taskCount);
        CompletableFuture<Exception> holdersFailure = new CompletableFuture<>();

        try (ScriptedServer server = ScriptedServer.single(occupied());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            broker.awaitReady(Crowd.MINUTE);
            for (int task = 0; task < taskCount; task++) {
                pool.execute(() -> {
                    try (Ticket _ = broker.acquire("k", Crowd.TIMES)) {
                        // This needs a spare thread, as HttpClient.send does.
                        new CompletableFuture<Void>().get(QUIET_MILLIS, TimeUnit.MILLISECONDS);
                    } catch (Exception failure) {
                        holdersFailure.complete(failure);
                    } finally {
                        ended.countDown();
                    }
                });
            }

            Received last = lastAcquire(server);
            last.peer().grant(last, 1);
            assertInstanceOf(TimeoutException.class, holdersFailure.get());
        } finally {
            ended.await();
        }
    }

    /** Waits until the pool has stopped starting waiters, and returns the request of the last one. */
    private static Received lastAcquire(ScriptedServer server) throws InterruptedException {
        for (int count = 0; count < WAITER_COUNT_MIN; count++) {
            int seenCount = count;
            until(() -> server.requests.size() > seenCount, "waiter " + count);
        }

        Received last;
        do {
            last = server.requests.getLast();
            Thread.sleep(QUIET_MILLIS);
        } while (last != server.requests.getLast());
        return last;
    }
}
