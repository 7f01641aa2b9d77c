package ticketing.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import ticketing.AcquireOptions;
import ticketing.FakeTicket;
import ticketing.LockBroker;
import ticketing.LockTicket;
import ticketing.TicketingException;

/** The extension, and fakes in the place of its brokers. */
class ExtensionTest {
    @RegisterExtension
    static final TicketingExtension TICKETING = new TicketingExtension(ServerOptions.defaults().withLongHolds());

    private static final AcquireOptions TIMES =
            AcquireOptions.of(Duration.ZERO, Duration.ofSeconds(30)).withHoldMax(Duration.ofHours(1));
    private static final List<TestServer> USED = new ArrayList<>();

    @AfterAll
    static void allServersAreStopped() {
        USED.forEach(server -> assertThrows(IllegalStateException.class, server::broker));
    }

    @RepeatedTest(2)
    void eachTestHasItsOwnServer(TestServer server, LockBroker broker) {
        assertEquals(-1, USED.indexOf(server));
        USED.add(server);
        assertTrue(ship(broker) != 0);
    }

    @Test
    void aFakeTakesThePlaceOfTheBroker() {
        FakeTicket ticket = new FakeTicket(List.of("order"), 7);
        assertEquals(7, ship((keys, options) -> ticket));
        assertTrue(ticket.leaseEnd().isCancelled());
        ticket.close();

        FakeTicket late = new FakeTicket(List.of("order"), 8);
        late.leaseEnd().complete(null);
        assertThrows(TicketingException.LeaseEnded.class, () -> ship((keys, options) -> late));

        LockBroker busy = (keys, options) -> {
            throw new TicketingException.Timeout();
        };
        Exception failure = assertThrows(CompletionException.class, busy.acquireAsync("order", TIMES)::join);
        assertInstanceOf(TicketingException.Timeout.class, failure.getCause());
    }

    private static long ship(LockBroker broker) {
        try (LockTicket ticket = broker.acquire("order", TIMES)) {
            return ticket.token();
        }
    }

    @Nested
    class WithAServerForTheClass {
        private static TestServer shared;

        @BeforeAll
        static void ask(TestServer server) {
            shared = server;
        }

        @AfterAll
        static void remember() {
            USED.add(shared);
        }

        @RepeatedTest(2)
        void allTestsShareIt(TestServer server, LockBroker broker) {
            assertSame(shared, server);
            assertTrue(ship(broker) != 0);
        }
    }
}
