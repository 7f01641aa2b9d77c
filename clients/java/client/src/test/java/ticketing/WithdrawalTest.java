package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import ticketing.ScriptedServer.Received;

/** Withdrawals of acquires that were sent but not answered. */
@Timeout(60)
class WithdrawalTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    private static Broker connect(ScriptedServer server) {
        return Broker.connect(BrokerOptions.single(server.address()).withPendingCountMax(1));
    }

    private static String ops(ScriptedServer server) {
        return server.requests.stream().map(r -> "" + r.op()).collect(Collectors.joining());
    }

    /** Sends an acquire and cancels it. */
    private static Received cancelled(ScriptedServer server, Broker broker) {
        CompletableFuture<Ticket> call = broker.acquireAsync("k", TIMES);
        until(() -> !server.requests.isEmpty(), "the acquire");
        assertTrue(call.cancel(false));
        return server.requests.get(0);
    }

    @Test
    void aCancelledAcquireIsWithdrawnOnceAndMakesRoomAtOnce() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(occupied())) {
            Received acquire;
            try (Broker broker = connect(server)) {
                acquire = cancelled(server, broker);
                // The pending limit is 1.
                assertTrue(broker.acquireAsync("k", TIMES).cancel(false));
            }
            assertEquals(1, server.requests.stream().filter(r -> r.withdraws(acquire)).count());
            assertTrue(server.requests.stream().anyMatch(r -> r.withdraws(acquire) && r.peer() == acquire.peer()));
        }
    }

    @Test
    void aGrantThatArrivesBeforeTheWithdrawalIsConfirmedIsReleased() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(occupied())) {
            try (Broker broker = connect(server)) {
                server.script(r -> {
                    Received acquire = server.requests.get(0);
                    if (r.withdraws(acquire)) {
                        acquire.peer().grant(acquire, 77);
                    }
                    occupied().accept(r);
                });
                cancelled(server, broker);
            }
            assertEquals("ARR", ops(server));
            assertEquals(77, server.requests.get(2).token());
        }
    }

    @Test
    void aGrantOnItsWayToACancelledCallIsReleasedBeforeClosing() throws Exception {
        var deliveries = new LinkedBlockingQueue<Runnable>();
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            BrokerOptions options = BrokerOptions.single(server.address()).withCallbackExecutor(deliveries::add);
            try (Broker broker = Broker.connect(options)) {
                CompletableFuture<Ticket> call = broker.acquireAsync("k", TIMES);
                Runnable delivery = deliveries.take();
                assertTrue(call.cancel(false));
                delivery.run();
            }
            assertEquals("AR", ops(server));
            assertEquals(1, server.requests.get(1).token());
        }
    }

    /** The first request gets this answer, and later ones are granted. */
    private static void assertGrantedAfter(Consumer<Received> loss) throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = connect(server)) {
            var grant = friendly();
            server.script(r -> (server.requests.size() == 1 ? loss : grant).accept(r));
            assertEquals(1, broker.acquire("k", TIMES).token());
            assertEquals("ARA", ops(server));
            Received withdrawal = server.requests.get(1);
            assertTrue(withdrawal.withdraws(server.requests.get(0)));
            assertNotEquals(server.requests.get(0).peer(), withdrawal.peer());
        }
    }

    @Test
    void aLostAcquireIsWithdrawnOverAnotherConnectionAndSentAgain() throws Exception {
        assertGrantedAfter(r -> r.peer().cut());
        assertGrantedAfter(r -> r.peer().reply('I', r.requestId()));
    }

    @Test
    void aLostAcquireIsIndeterminateIfTheServerRefusesItsWithdrawal() throws Exception {
        Consumer<Received> refusing = r -> {
            if (r.op() == 'A') {
                r.peer().cut();
            } else {
                r.peer().reply('N', r.requestId());
            }
        };
        try (ScriptedServer server = ScriptedServer.single(refusing);
                Broker broker = connect(server)) {
            assertThrows(TicketingException.Indeterminate.class, () -> broker.acquire("k", TIMES));
            assertEquals("AR", ops(server));
        }
    }
}
