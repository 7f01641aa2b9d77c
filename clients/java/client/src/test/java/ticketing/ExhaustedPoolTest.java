package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;

/** A program whose shared threads are all taken. */
@Isolated
@Timeout(60)
class ExhaustedPoolTest {
    private static final Duration LEASE = Duration.ofSeconds(3);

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
}
