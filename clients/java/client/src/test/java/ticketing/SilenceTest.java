package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ScriptedServer.Received;

/** Connections whose server stands still. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class SilenceTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30));

    @Test
    void aWaiterMovesToAnotherConnection() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            Consumer<Received> others = friendly();
            server.script(r -> {
                if (r.peer() != server.requests.get(0).peer()) {
                    others.accept(r);
                }
            });
            assertEquals(1, broker.acquire("k", TIMES).token());
            assertEquals(List.of('A', 'R', 'A'), server.requests.stream().map(Received::op).toList());
            assertTrue(server.requests.get(1).withdraws(server.requests.get(0)));
        }
    }

    @Test
    void aWaiterMovesOnIfThePathDiesOneByteAfterAProbe() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            Consumer<Received> others = friendly();
            server.script(r -> {
                if (r.peer() != server.requests.get(0).peer()) {
                    others.accept(r);
                } else if (server.probes.contains(r)) {
                    r.peer().write(new byte[] {'R'});
                }
            });
            assertEquals(List.of("k"), broker.acquire("k", TIMES).keys());
            assertTrue(server.requests.get(1).withdraws(server.requests.get(0)));
        }
    }

    /** Makes the connections that exist now silent. */
    private static void silence(ScriptedServer server) {
        ScriptedServer.until(() -> server.peers.size() == 2, "two connections");
        Consumer<Received> others = friendly();
        server.script(r -> {
            if (r.peer().index() >= 2) {
                others.accept(r);
            }
        });
    }

    @Test
    void aReleaseSucceedsThoughAllConnectionsAreSilent() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            Ticket ticket = broker.acquire("k", TIMES);
            silence(server);
            assertEquals(ReleaseOutcome.RELEASED, ticket.release());
        }
    }

    @Test
    void aWaitThatEndsWithASilentConnectionSaysSo() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            silence(server);
            AcquireOptions brief = AcquireOptions.of(Duration.ofSeconds(3), Duration.ofSeconds(30));
            String message = assertThrows(TicketingException.NotConnected.class, () -> broker.acquire("k", brief))
                    .getMessage();
            assertTrue(message.contains("the connection to " + server.address() + " went silent"), message);
        }
    }

    @Test
    void cancelledCallsDoNotPileUpBehindABlockedWrite() throws Exception {
        CountDownLatch disconnected = new CountDownLatch(2);
        CountDownLatch over = new CountDownLatch(1);
        BrokerListener listener = new BrokerListener() {
            @Override
            public void disconnected(String address, String reason) {
                disconnected.countDown();
            }
        };
        try (ScriptedServer server = ScriptedServer.single(r -> {
                    try {
                        over.await();
                    } catch (InterruptedException never) {
                        throw new AssertionError(never);
                    }
                });
                Broker broker = Broker.connect(BrokerOptions.single(server.address()).withListener(listener))) {
            ScriptedServer.until(() -> server.peers.size() == 2, "two connections");
            // More than the buffers of two connections.
            List<String> keys = IntStream.range(10, 26).mapToObj(i -> i + "k".repeat(126)).toList();
            for (int call = 0; call < 10_000; call++) {
                assertTrue(broker.acquireSetAsync(keys, TIMES).cancel(false));
            }
            assertTrue(disconnected.await(10, TimeUnit.SECONDS));
            server.script(friendly());
            over.countDown();
        }
    }
}
