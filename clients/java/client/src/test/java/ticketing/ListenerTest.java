package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.occupied;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The events that a broker reports. */
@Timeout(60)
class ListenerTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    private final BlockingQueue<String> calls = new LinkedBlockingQueue<>();
    private final BlockingQueue<String> connections = new LinkedBlockingQueue<>();

    private final class Recorder implements BrokerListener {
        @Override
        public void connected(String address) {
            connections.add("connected " + address);
        }

        @Override
        public void disconnected(String address, String reason) {
            connections.add("disconnected " + address + ": " + reason);
        }

        @Override
        public void acquired(List<String> keys, Duration waited) {
            calls.add("acquired " + keys);
            assertTrue(waited.compareTo(Duration.ZERO) > 0);
        }

        @Override
        public void acquireFailed(List<String> keys, TicketingException error, Duration waited) {
            calls.add("acquireFailed " + keys + " " + error.code());
        }

        @Override
        public void released(List<String> keys, ReleaseOutcome outcome, TicketingException error, Duration held) {
            calls.add("released " + keys + " " + outcome + " " + error);
            throw new IllegalStateException("an exception of the listener, which disturbs nothing");
        }
    }

    /** Throws a checked exception without declaring it, as Kotlin code can. */
    @SuppressWarnings("unchecked")
    private static <E extends Exception> void throwUndeclared(Exception checked) throws E {
        throw (E) checked;
    }

    @Test
    void aCheckedExceptionOfTheListenerDisturbsNoCall() throws Exception {
        BrokerListener faulty = new BrokerListener() {
            @Override
            public void acquireFailed(List<String> keys, TicketingException error, Duration waited) {
                throwUndeclared(new IOException("an exception of the listener, which disturbs nothing"));
            }
        };

        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            // A closed broker has no threads, and so calls the listener on the caller's thread.
            Broker broker = Broker.connect(BrokerOptions.single(server.address()).withListener(faulty));
            broker.close();

            assertThrows(TicketingException.Closed.class, () -> broker.acquire("k", TIMES));
        }
    }

    @Test
    void theListenerLearnsOfConnectionsCallsAndReleases() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            String address = server.address();
            try (Broker broker = Broker.connect(BrokerOptions.single(address).withListener(new Recorder()))) {
                assertEquals("connected " + address, connections.take());
                assertEquals("connected " + address, connections.take());
                broker.acquireSet(List.of("b", "a"), TIMES).release();
                assertEquals("acquired [a, b]", calls.take());
                assertEquals("released [a, b] RELEASED null", calls.take());
                server.script(r -> r.peer().reply('B', r.requestId()));
                assertThrows(TicketingException.Busy.class, () -> broker.acquire("k", TIMES));
                assertEquals("acquireFailed [k] Busy", calls.take());
                assertThrows(TicketingException.InvalidInput.class, () -> broker.acquire("", TIMES));
                server.script(occupied());
                assertTrue(broker.acquireAsync("k", TIMES).cancel(false));
                assertEquals("acquireFailed [k] Cancelled", calls.take());
                server.script(friendly());
                server.peers.get(0).cut();
                assertTrue(connections.take().startsWith("disconnected " + address + ": "));
                assertEquals("connected " + address, connections.take());
            }
            assertEquals("disconnected " + address + ": the broker is closed", connections.take());
        }
    }
}
