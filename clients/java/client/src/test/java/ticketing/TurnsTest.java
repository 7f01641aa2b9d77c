package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Isolated;
import org.mockito.Mockito;
import ticketing.internal.Turns;

/** How the adapters reach a broker, and how their wait for a turn ends without a lock. */
@Isolated("Mockito rewrites the class Broker")
@Timeout(60)
class TurnsTest {
    private static final Duration HOUR = Duration.ofHours(1);

    @Test
    void closingTheBrokerEndsEveryWait() throws Exception {
        try (Crowd crowd = new Crowd()) {
            Callable<Ticket> call = () -> acquire(crowd, HOUR);
            List<Future<Ticket>> calls = List.of(Crowd.join(call), Crowd.join(call), Crowd.join(call));
            crowd.broker.close();
            for (Future<Ticket> ended : calls) {
                Throwable failure = assertThrows(ExecutionException.class, ended::get).getCause();
                assertInstanceOf(TicketingException.Closed.class, failure);
            }
        }
    }

    @Test
    void aCallThatFailsNeitherAddsNorKeepsATurn() throws Exception {
        try (Crowd crowd = new Crowd()) {
            Thread.currentThread().interrupt();
            assertThrows(TicketingException.Cancelled.class, () -> acquire(crowd, HOUR));
            assertTrue(Thread.interrupted());
            assertThrows(TicketingException.ClientCapacity.class, () -> acquire(crowd, Duration.ofMillis(1)));
            assertThrows(TicketingException.ClientCapacity.class, () -> crowd.broker.acquire("k", Crowd.TIMES));
            crowd.makeRoom();
            assertThrows(
                    TicketingException.InvalidInput.class,
                    () -> Turns.acquire(crowd.broker, "k", HOUR, false, () -> AcquireOptions.of(HOUR, HOUR)));
            assertEquals(List.of("k"), acquire(crowd, HOUR).keys());
        }
    }

    @Test
    void aMockOrASpySeesThePublicAcquire() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(ScriptedServer.friendly());
                Broker real = Broker.connect(BrokerOptions.single(server.address()))) {
            for (Broker fake : List.of(Mockito.mock(Broker.class), Mockito.spy(real))) {
                Mockito.doThrow(new TicketingException.Busy()).when(fake).acquire("k", Crowd.TIMES);
                assertThrows(
                        TicketingException.Busy.class, () -> Turns.acquire(fake, "k", HOUR, false, () -> Crowd.TIMES));
            }
        }
    }

    @Test
    void anAdapterOnTheClassPathCanUseTheModule() {
        Module client = Turns.class.getModule();
        assertTrue(client.isNamed());
        assertTrue(client.isExported(Turns.class.getPackageName()));
    }

    private static Ticket acquire(Crowd crowd, Duration turnWait) {
        return Turns.acquire(crowd.broker, "k", turnWait, false, () -> Crowd.TIMES);
    }
}
