package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;

import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** How long a holder may rely on its lock, and how it learns of the end. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class LeaseTest {
    private static final AcquireOptions SECOND = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(1));
    private static final AcquireOptions LONG = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(200));

    private final AtomicLong sleptMillis = new AtomicLong();
    private ScriptedServer server;
    private Broker broker;

    @BeforeEach
    void connect() throws Exception {
        server = ScriptedServer.single(friendly());
        WallClock wallClock = new WallClock(() -> System.currentTimeMillis() + sleptMillis.get());
        broker = new Broker(BrokerOptions.single(server.address()), wallClock);
    }

    @AfterEach
    void close() throws Exception {
        broker.close();
        server.close();
    }

    @Test
    void theEndOfTheLeaseIsReportedUnlessTheLockIsReleasedBefore() {
        Ticket ticket = broker.acquire("k", SECOND);
        Ticket released = broker.acquire("l", SECOND);
        CompletableFuture<Void> end = released.leaseEnd();
        assertEquals(ReleaseOutcome.RELEASED, released.release());
        assertTrue(end.isCancelled());
        assertTrue(released.leaseEnd().isCancelled());
        ticket.leaseEnd().join();
        assertEquals(Duration.ZERO, ticket.remaining());
    }

    @Test
    void theLockOfWorkThatAwaitsTheEndOfTheLeaseIsNotReleasedByTheGarbageCollector() {
        WeakReference<Ticket> ticket = awaited();
        System.gc();
        assertNotNull(ticket.get());
    }

    private WeakReference<Ticket> awaited() {
        Ticket ticket = broker.acquire("k", AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30)));
        ticket.leaseEnd();
        return new WeakReference<>(ticket);
    }

    @Test
    void aSuspensionMovesTheEndEarlierAndNothingMovesItLater() {
        try (Ticket ticket = broker.acquire("k", LONG)) {
            long before = ticket.validBeforeNanoTime();
            sleptMillis.set(30);
            assertEquals(before, ticket.validBeforeNanoTime());
            sleptMillis.set(100_000);
            long moved = ticket.validBeforeNanoTime();
            assertEquals(100e9, before - moved, 1e9);
            sleptMillis.set(-100_000);
            assertEquals(moved, ticket.validBeforeNanoTime());
        }
    }

    @Test
    void aSuspensionEndsTheLease() throws Exception {
        Ticket ticket = broker.acquire("k", LONG);
        CompletableFuture<Void> end = ticket.leaseEnd();

        // The client must keep comparing the clocks. Once the shorter lease has ended, the first comparison is over.
        Ticket shorter = broker.acquire("l", AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(100)));
        CompletableFuture<Void> shorterEnd = shorter.leaseEnd();
        sleptMillis.set(101_000);
        shorterEnd.get(5, TimeUnit.SECONDS);
        shorter.release();

        sleptMillis.set(201_000);
        end.get(5, TimeUnit.SECONDS);
        assertEquals(Duration.ZERO, ticket.remaining());
        assertThrows(TicketingException.LeaseEnded.class, ticket::close);
        broker.acquire("k", LONG).close();
    }

    @Test
    void theErrorOfALostSetNamesItsKeys() {
        Ticket ticket = broker.acquireSet(List.of("k", "tab\t"), LONG);
        sleptMillis.set(201_000);

        assertEquals(
                "the lease of 200 s ended before the work did, so another client may have held the keys "
                        + "\"k\", \"tab\\u0009\"; ask for a longer lease",
                assertThrows(TicketingException.LeaseEnded.class, ticket::close).getMessage());
    }

    @Test
    void aGrantFromBeforeASuspensionIsNotHandedOut() {
        server.script(r -> {
            sleptMillis.set(201_000);
            friendly().accept(r);
        });
        assertThrows(TicketingException.InsufficientLease.class, () -> broker.acquire("k", LONG));
    }

    @Test
    void aReleaseAfterTheLeaseDoesNotSaveTheBlock() {
        assertThrows(TicketingException.LeaseEnded.class, () -> {
            try (Ticket ticket = broker.acquire("k", SECOND)) {
                ticket.leaseEnd().join();
                ticket.release();
            }
        });
    }

    @Test
    void aReleaseIsTooLateIfASuspensionHasEndedTheLease() {
        Ticket ticket = broker.acquire("k", LONG);

        // Don't read the lease before the release, because a ticket remembers a suspension that it has seen.
        sleptMillis.set(201_000);
        ticket.release();

        assertThrows(TicketingException.LeaseEnded.class, ticket::close);
    }

    @Test
    void aBlockMayGoOnAfterItHasReleasedItsLock() {
        try (Ticket ticket = broker.acquire("k", SECOND)) {
            ticket.release();
            broker.acquire("l", SECOND).leaseEnd().join();
            assertEquals(Duration.ZERO, ticket.remaining());
        }
    }
}
