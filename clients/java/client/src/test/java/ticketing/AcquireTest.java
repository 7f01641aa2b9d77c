package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.until;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What an acquire sends. */
@Timeout(60)
class AcquireTest {
    private static final AcquireOptions LONGEST = AcquireOptions.of(Duration.ofSeconds(255), Duration.ofSeconds(30));
    private static final List<byte[]> KEYS = List.of(new byte[] {'k'});

    private static final class NoListener implements Acquire.Listener {
        @Override
        public void finished() {}

        @Override
        public void granted() {}

        @Override
        public void failed(TicketingException failure) {}
    }

    @Test
    void aCallThatBeginsWhileABatchIsFilledSendsItsOwnWait() throws Exception {
        Timers timers = new Timers();
        Events events = new Events(null, Runnable::run);
        try (ScriptedServer server = ScriptedServer.single(request -> {})) {
            Router router = new Router(BrokerOptions.single(server.address()), timers, WallClock.SYSTEM, events);
            assertTrue(router.awaitUsable(Limits.CONNECT.toNanos()));
            Releaser releaser = new Releaser(router, timers, events);
            until(() -> router.line.bypass() != null, "a connection for acquires");
            router.choose(List.of()).submit(new Request(RequestKind.RELEASE) {
                @Override
                void encode(ByteBuffer batch, long requestId, long now) {
                    // These acquires join the batch.
                    for (int call = 0; call < 2; call++) {
                        new Acquire(router, timers, releaser, new WaitWarnings(), KEYS, LONGEST, new NoListener())
                                .begin();
                    }
                    Frames.release(batch, requestId, 1, KEYS);
                }

                @Override
                protected void ended(End end, Reply reply) {}
            });
            until(() -> server.requests.size() == 3, "all requests");
            for (ScriptedServer.Received request : server.requests) {
                if (request.op() == 'A') {
                    assertEquals(255, request.body()[Long.BYTES] & 0xff);
                }
            }
            router.close(System.nanoTime() + Limits.CONNECT.toNanos());
            timers.close();
        }
    }
}
