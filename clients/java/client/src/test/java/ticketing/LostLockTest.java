package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.mockito.Mockito;
import ticketing.ScriptedServer.Received;
import ticketing.internal.Losses;

/** The warning about a lock that was lost under a block. */
@Timeout(60)
class LostLockTest {
    private static final String KEY = "lost-under-a-block";
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    /** The tests run inside the client's module, which doesn't require the module that {@link WarningLog} uses. */
    @BeforeAll
    static void readLoggingModule() {
        LostLockTest.class.getModule().addReads(ModuleLayer.boot().findModule("java.logging").orElseThrow());
    }

    @Test
    void closingALostLockWarnsEveryTime() throws Exception {
        List<String> warnings = warnings("N", broker -> {
            broker.acquire(KEY + "\t", TIMES).close();
            broker.acquire(KEY + "\t", TIMES).close();
        });

        String expected = "the lock on \"" + KEY + "\\u0009\" (fencing token 1) was no longer held when it was "
                + "released; another client may have acquired it while the work was running";
        assertEquals(List.of(expected, expected.replace("token 1", "token 2")), warnings);
    }

    @Test
    void aRefusedAttemptDoesNotHideTheLoss() throws Exception {
        assertEquals(1, warnings("EN", broker -> broker.acquire(KEY, TIMES).close()).size());
    }

    @Test
    void aReleaseThatMayHaveFreedTheLockIsSilent() throws Exception {
        for (String answers : List.of("R", "ER", "xN", "xEN", "IN", "IEN", "-N")) {
            assertEquals(List.of(), warnings(answers, broker -> broker.acquire(KEY, TIMES).close()), answers);
        }
    }

    @Test
    void aProgramThatReleasesTheLockItselfGetsNoWarning() throws Exception {
        List<String> warnings = warnings("N", broker -> {
            try (Ticket ticket = broker.acquire(KEY, TIMES)) {
                assertEquals(ReleaseOutcome.NOT_HELD, ticket.release());
            }
            try (Ticket ticket = broker.acquire(KEY, TIMES)) {
                ticket.abandon();
            }
        });

        assertEquals(List.of(), warnings);
    }

    @Test
    void aBlockThatThrowsLeaseEndedIsSilent() throws Exception {
        List<String> warnings = warnings("N", broker -> {
            Ticket ticket = broker.acquire(KEY, AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(3)));
            ticket.leaseEnd().join();
            assertThrows(TicketingException.LeaseEnded.class, ticket::close);
        });

        assertEquals(List.of(), warnings);
    }

    @Test
    void aLeaseThatRunsOutDuringTheReleaseIsSilent() throws Exception {
        List<String> warnings = warnings("N", broker -> {
            Ticket ticket = broker.acquire(KEY, AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(3)));
            // Kotlin's withLock takes these steps, so the test can let the lease end before the last one.
            Supplier<TicketingException.LeaseEnded> loss = Losses.check(ticket);
            assertEquals(ReleaseOutcome.NOT_HELD, ticket.release());
            ScriptedServer.until(() -> ticket.remaining().isZero(), "the end of the lease");
            assertNull(loss.get());
        });

        assertEquals(List.of(), warnings);
    }

    @Test
    void aLogHandlerWithAMissingClassDoesNotFailTheBlock() throws Exception {
        List<String> warnings = warnings("N", broker -> broker.acquire(KEY + WarningLog.UNLINKED, TIMES).close());
        assertEquals(1, warnings.size());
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

    /**
     * Returns the warnings that a program causes. {@code answers} has the server's answers to the releases, of which
     * the last one repeats: E is NoLeader, x closes the connection, and - is no answer.
     */
    private static List<String> warnings(String answers, Consumer<Broker> program) throws Exception {
        AtomicInteger next = new AtomicInteger();
        Consumer<Received> friendly = ScriptedServer.friendly();
        Consumer<Received> script = request -> {
            if (request.op() == 'A' || request.withdraws(request)) {
                friendly.accept(request);
                return;
            }

            char answer = answers.charAt(Math.min(next.getAndIncrement(), answers.length() - 1));
            switch (answer) {
                case '-' -> {}
                case 'x' -> request.peer().cut();
                case 'E' -> request.peer().reply('E', request.requestId(), (byte) Reply.CODE_NO_LEADER);
                default -> request.peer().reply(answer, request.requestId());
            }
        };

        try (WarningLog log = new WarningLog(KEY);
                ScriptedServer server = ScriptedServer.single(script);
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            program.accept(broker);
            assertTrue(next.get() >= answers.length(), "the client gave up before the last answer of " + answers);
            return log.messages;
        }
    }
}
