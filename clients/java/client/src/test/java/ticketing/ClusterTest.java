package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import ticketing.ScriptedServer.Received;

/** Which address leads to which node of a cluster. */
@Timeout(60)
class ClusterTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30));

    private final List<ScriptedServer> nodes = new ArrayList<>();
    private final List<String> connected = new CopyOnWriteArrayList<>();
    private final List<String> reasons = new CopyOnWriteArrayList<>();

    @AfterEach
    void closeNodes() throws Exception {
        for (ScriptedServer node : nodes) {
            node.close();
        }
    }

    private static Consumer<Received> follower(int leader) {
        return r -> r.peer().reply('M', r.requestId(), (byte) leader);
    }

    /** Starts nodes with these slots, of which 2 leads. */
    private void start(int... slots) throws Exception {
        for (int slot : slots) {
            Consumer<Received> script = slot == 2 ? friendly() : follower(2);
            nodes.add(new ScriptedServer(ScriptedServer.socket(0), slot, new byte[32], script));
        }
    }

    private Broker connect() {
        List<String> addresses = nodes.stream().map(ScriptedServer::address).toList();
        return Broker.connect(BrokerOptions.cluster(addresses, "00".repeat(32)).withListener(new BrokerListener() {
            @Override
            public void connected(String address) {
                connected.add(address);
            }

            @Override
            public void disconnected(String address, String reason) {
                reasons.add(reason);
            }
        }));
    }

    @Test
    void aSlotAtTwoAddressesIsRefusedAtOne() throws Exception {
        start(1, 1, 2);
        try (Broker broker = connect()) {
            until(() -> !reasons.isEmpty(), "the refusal");
            for (String part : List.of(nodes.get(0).address(), nodes.get(1).address(), "slot 1")) {
                assertTrue(reasons.get(0).contains(part), reasons.get(0));
            }
            broker.acquire("k", TIMES).close();
        }
    }

    @Test
    void aNewLeaderTakesOverTheCallsOfAFrozenOne() throws Exception {
        start(0, 1, 2);
        nodes.get(2).script(r -> {});
        // A busy client could read these answers after the announcement, and would take them for a sign of life.
        nodes.get(2).answersNames = false;
        nodes.get(2).answersNotes = false;
        try (Broker broker = connect()) {
            until(() -> connected.size() == 3, "all connections");
            CompletableFuture<Ticket> call = broker.acquireAsync("k", TIMES);
            until(() -> !nodes.get(2).requests.isEmpty(), "the acquire");
            nodes.get(1).script(friendly());
            nodes.get(1).peers.get(0).announce(1);
            call.join().close();
            // The rule for silence would have closed the idle connection to the third node too.
            assertEquals(1, nodes.get(0).peers.size());
            until(() -> !reasons.isEmpty(), "the event");
            assertTrue(reasons.get(0).contains(nodes.get(2).address() + " went silent"), reasons.get(0));
        }
    }
}
