package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** What the conformance tests cannot see of long holds: suspensions and the garbage collector. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class HoldTest {
    private static final AcquireOptions PLAIN = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));
    private static final AcquireOptions HOLD = PLAIN.withHoldMax(Duration.ofSeconds(60));

    private final AtomicLong sleptMillis = new AtomicLong();

    @Test
    void theBoundIsWholeSecondsFromTheLeaseToThirtyDays() {
        for (Duration bad : List.of(
                Duration.ZERO, Duration.ofSeconds(29), Duration.ofMillis(30_500), Duration.ofDays(30).plusSeconds(1))) {
            assertThrows(TicketingException.InvalidInput.class, () -> PLAIN.withHoldMax(bad));
        }
        assertEquals(30, PLAIN.withHoldMax(Duration.ofSeconds(30)).withBudget(Duration.ZERO).holdSeconds());
        assertEquals(2_592_000, PLAIN.withHoldMax(Duration.ofDays(30)).holdSeconds());
    }

    @Test
    void theRenewalsDoNotKeepADroppedTicket() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            broker.acquire("k", HOLD);
            until(() -> {
                System.gc();
                return released(server);
            }, "the release");
        }
    }

    @Test
    void closingTellsTheWorkWhenTheLastLeaseEnds() throws Exception {
        AcquireOptions brief = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(3));
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            Ticket ticket;
            CompletableFuture<Void> told;
            try (Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
                ticket = broker.acquire("k", brief.withHoldMax(Duration.ofHours(1)));
                told = ticket.leaseEnd();
            }
            told.get();
            assertThrows(TicketingException.LeaseEnded.class, ticket::close);
        }
    }

    @Test
    void aRenewalMakesUpForASuspensionButTheBoundDoesNot() {
        LongGrant grant = confirmed();
        sleptMillis.set(20_000);
        assertEquals(10e9, grant.left(), 3e9);
        assertTrue(grant.renewed(grant.now()));
        assertEquals(30e9, grant.left(), 3e9);
        sleptMillis.set(40_000);
        assertFalse(grant.renewed(grant.now()));
        assertEquals(20e9, grant.left(), 3e9);
    }

    @Test
    void anEndThatHasPassedNeverComesBack() {
        LongGrant grant = confirmed();
        sleptMillis.set(31_000);
        assertTrue(grant.left() < 0);
        sleptMillis.set(0);
        assertFalse(grant.renewed(grant.now()));
        grant.lose();
        assertTrue(grant.left() < -500_000_000L);
    }

    /** A hold whose first renewal was confirmed after the lease of its grant. */
    private LongGrant confirmed() {
        WallClock clock = new WallClock(() -> System.currentTimeMillis() + sleptMillis.get());
        long now = System.nanoTime();
        LongGrant grant = new LongGrant(new Grant(List.of(), 1, now, now, clock, clock.lead(now)), HOLD);
        assertTrue(grant.renewed(grant.now()));
        return grant;
    }

    private static boolean released(ScriptedServer server) {
        return server.requests.stream().anyMatch(request -> request.op() == 'R');
    }
}
