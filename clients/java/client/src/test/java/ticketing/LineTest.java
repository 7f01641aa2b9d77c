package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import ticketing.ScriptedServer.Received;

/** The order of calls. */
@Timeout(60)
class LineTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30));
    private static final List<String> KEYS = IntStream.range(100, 200).mapToObj(String::valueOf).toList();

    private static String key(Received acquire) {
        return new String(acquire.body(), 10, acquire.body().length - 10, StandardCharsets.UTF_8);
    }

    @Test
    void callsThatWaitForAConnectionAreSentInOrderOverOne() throws Exception {
        try (ServerSocket listener = ScriptedServer.socket(0);
                Broker broker = Broker.connect(BrokerOptions.single("127.0.0.1:" + listener.getLocalPort()))) {
            KEYS.subList(0, 50).forEach(key -> broker.acquireAsync(key, TIMES));
            ScriptedServer server =
                    new ScriptedServer(listener, 255, ScriptedServer.singleFingerprint(), occupied());
            broker.awaitReady(Duration.ofSeconds(5));
            KEYS.subList(50, 100).forEach(key -> broker.acquireAsync(key, TIMES));
            until(() -> server.requests.size() == KEYS.size(), "all acquires");
            assertEquals(KEYS, server.requests.stream().map(LineTest::key).toList());
            assertEquals(1, server.requests.stream().map(Received::peer).distinct().count());
            assertEquals(List.of(), server.notes);
        }
    }
}
