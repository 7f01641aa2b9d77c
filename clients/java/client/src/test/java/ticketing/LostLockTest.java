package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.mockito.Mockito;
import ticketing.ScriptedServer.Received;
import ticketing.internal.Losses;

/** Lost locks in the cases that the conformance group {@code block} doesn't cover. */
@Timeout(60)
class LostLockTest {
    private static final String KEY = "lost-under-a-block";
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    @Test
    void aProgramThatReleasesTheLockItselfGetsNoException() throws Exception {
        run(broker -> {
            try (Ticket ticket = broker.acquire(KEY, TIMES)) {
                assertEquals(ReleaseOutcome.NOT_HELD, ticket.release());
            }
            try (Ticket ticket = broker.acquire(KEY, TIMES)) {
                ticket.abandon();
            }
        });
    }

    @Test
    void aLeaseThatRunsOutDuringTheReleaseIsSilent() throws Exception {
        run(broker -> {
            Ticket ticket = broker.acquire(KEY, AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(3)));
            // Closing takes these steps, so the test can let the lease end before the last one.
            Supplier<TicketingException.LeaseEnded> loss = Losses.check(ticket);
            assertEquals(ReleaseOutcome.NOT_HELD, ticket.release());
            ScriptedServer.until(() -> ticket.remaining().isZero(), "the end of the lease");
            assertNull(loss.get());
        });
    }

    @Test
    void aFakeIsLostIfItsLeaseEndedBeforeItsRelease() {
        LockTicket released = new FakeTicket(List.of(KEY), 1);
        assertFalse(released.isLost());
        released.close();
        assertFalse(released.isLost());

        LockTicket late = new FakeTicket(List.of(KEY), 2);
        late.leaseEnd().complete(null);
        assertTrue(late.isLost());
    }

    @Test
    void aFakeCanReportALossThatOnlyItsReleaseShows() {
        LockTicket fake = Mockito.mock(LockTicket.class, Mockito.CALLS_REAL_METHODS);
        Mockito.doReturn(false, true).when(fake).isLost();
        Mockito.doReturn(ReleaseOutcome.NOT_HELD).when(fake).release();
        assertThrows(TicketingException.LeaseEnded.class, fake::close);
    }

    @Test
    void theCheckIsStaticSoThatMockkCannotInterceptIt() throws Exception {
        assertTrue(Modifier.isStatic(Ticket.class.getDeclaredMethod("lossCheck", Ticket.class).getModifiers()));
    }

    @Test
    void kotlinCanCheckAMockedTicket() {
        Ticket mock = Mockito.mock(Ticket.class);
        assertNull(Losses.check(mock).get());
        assertEquals(new TicketingException.LeaseEnded().getMessage(), Losses.leaseEnded(mock).getMessage());
        Mockito.verifyNoInteractions(mock);
    }

    /** Runs a program against a server that answers every release with "not held". */
    private static void run(Consumer<Broker> program) throws Exception {
        Consumer<Received> friendly = ScriptedServer.friendly();
        Consumer<Received> script = request -> {
            if (request.op() == 'A' || request.withdraws(request)) {
                friendly.accept(request);
            } else {
                request.peer().reply('N', request.requestId());
            }
        };

        try (ScriptedServer server = ScriptedServer.single(script);
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            program.accept(broker);
        }
    }
}
