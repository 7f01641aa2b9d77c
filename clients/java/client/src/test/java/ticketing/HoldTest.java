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
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ScriptedServer.Received;
import ticketing.internal.Renewals;

/** What the conformance tests cannot see of long holds: suspensions and the garbage collector. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class HoldTest {
    private static final AcquireOptions PLAIN = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));
    private static final AcquireOptions HOLD = PLAIN.withHoldMax(Duration.ofSeconds(60));

    private final AtomicLong sleptMillis = new AtomicLong();
    private final WallClock clock = new WallClock(() -> System.currentTimeMillis() + sleptMillis.get());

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

    @Test
    void aSuspensionDuringARenewalShortensTheLeaseAndTheBound() throws Exception {
        AcquireOptions hold =
                AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(200)).withHoldMax(Duration.ofSeconds(400));
        Consumer<Received> suspending = request -> {
            if (request.op() == 'G') {
                sleptMillis.set(100_000);
            }
            friendly().accept(request);
        };

        try (ScriptedServer server = ScriptedServer.single(suspending);
                Broker broker = new Broker(BrokerOptions.single(server.address()), clock);
                Ticket ticket = broker.acquire("k", hold)) {
            assertEquals(100e9, ticket.remaining().toNanos(), 20e9, "the first renewal");
            assertEquals(150e9, nanosLeftAfterRenewal(server, ticket, 50_000), 20e9, "a later renewal");

            sleptMillis.addAndGet(100_000);
            assertEquals(150e9, nanosLeftAfterRenewal(server, ticket, 0), 20e9, "the bound");
        }
    }

    @Test
    void aLateAnswerDoesNotReviveAHoldThatASuspensionHasEnded() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = new Broker(BrokerOptions.single(server.address()), clock)) {
            Ticket ticket = broker.acquire("k", HOLD);
            sleptMillis.set(20_000);

            // The second suspension outlasts the current lease, but not the one that this renewal would begin.
            assertEquals(0, nanosLeftAfterRenewal(server, ticket, 15_000));
            assertThrows(TicketingException.LeaseEnded.class, ticket::close);
        }
    }

    /** Renews the hold, and suspends the machine for this long before the server's answer arrives. */
    private long nanosLeftAfterRenewal(ScriptedServer server, Ticket ticket, long suspensionMillis) throws Exception {
        CompletableFuture<Received> renewal = new CompletableFuture<>();
        server.script(renewal::complete);
        Future<Boolean> call = Crowd.join(() -> Renewals.renewNow(ticket));
        Received request = renewal.get();

        sleptMillis.addAndGet(suspensionMillis);
        server.script(friendly());
        friendly().accept(request);
        call.get();
        return ticket.remaining().toNanos();
    }

    /** A hold whose first renewal was confirmed after the lease of its grant. */
    private LongGrant confirmed() {
        long now = System.nanoTime();
        LongGrant grant = new LongGrant(new Grant(List.of(), 1, now, now, clock, clock.lead(now)), HOLD);
        assertTrue(grant.renewed(grant.now()));
        return grant;
    }

    private static boolean released(ScriptedServer server) {
        return server.requests.stream().anyMatch(request -> request.op() == 'R');
    }
}
