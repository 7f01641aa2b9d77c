package ticketing;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Connections whose server stands still. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class SilenceTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(30));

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
