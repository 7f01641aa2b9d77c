package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ScriptedServer.Received;

/** Long waits that no server takes. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class WaitWarningTest {
    private static final Duration HOUR = Duration.ofHours(1);
    private static final AcquireOptions PLAIN = AcquireOptions.of(Duration.ofSeconds(1), Duration.ofSeconds(30));
    private static final AcquireOptions LONG = PLAIN.withWaitMax(HOUR);

    private final BlockingQueue<String> warnings = new LinkedBlockingQueue<>();

    /** It warns at every occasion. */
    private static Broker impatient(ScriptedServer server, Consumer<String> log) {
        WaitWarnings atOnce = new WaitWarnings(Duration.ZERO, Duration.ZERO, log);
        return new Broker(BrokerOptions.single(server.address()), WallClock.SYSTEM, atOnce);
    }

    private static void draining(Received request) {
        if (request.op() == 'A') {
            request.peer().reply('E', request.requestId(), (byte) Reply.CODE_NOT_ACTIVE);
        } else {
            request.peer().reply(request.op(), request.requestId());
        }
    }

    @Test
    void itWarnsAfterTenSecondsAndThenOnceAMinute() throws Exception {
        BlockingQueue<Thread> writers = new LinkedBlockingQueue<>();
        WaitWarnings timed = new WaitWarnings(Limits.WARNING_DELAY, Limits.WARNING_PAUSE, warning -> {
            warnings.add(warning);
            writers.add(Thread.currentThread());
        });
        List<byte[]> keys = Keys.checkedSet(List.of("a\t", "b"));
        for (int due : List.of(10, 70)) {
            timed.untaken(keys, 0, TimeUnit.SECONDS.toNanos(due) - 1, TicketingException.NoLeader::new);
            timed.untaken(keys, 0, TimeUnit.SECONDS.toNanos(due), TicketingException.Busy::new);
            writers.take().join();
            String start = "still waiting for \"a\\u0009\", but no server has taken the request for " + due + " s: ";
            assertEquals(start + new TicketingException.Busy().getMessage(), warnings.take());
        }
    }

    @Test
    void aPlainWaitDoesNotWarn() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(WaitWarningTest::draining);
                Broker broker = impatient(server, warnings::add)) {
            assertThrows(TicketingException.class, () -> broker.acquire("plain", PLAIN));
            broker.acquireAsync("long", LONG);
            assertTrue(warnings.take().startsWith("still waiting for \"long\""));
        }
    }

    @Test
    void aHandlerThatBlocksHoldsUpNoRenewalAndNoGrant() throws Exception {
        CompletableFuture<Void> over = new CompletableFuture<>();
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = impatient(server, warning -> {
                    warnings.add(warning);
                    over.join();
                })) {
            Ticket held = broker.acquire("held", AcquireOptions.of(Duration.ofSeconds(30), Duration.ofSeconds(9))
                    .withHoldMax(HOUR));
            server.script(WaitWarningTest::draining);
            CompletableFuture<Ticket> waiter = broker.acquireAsync("k", LONG);
            warnings.take();
            long end = held.validBeforeNanoTime();
            while (held.validBeforeNanoTime() - end <= 0) {
                assertFalse(held.isLost());
                TimeUnit.MILLISECONDS.sleep(10);
            }
            server.script(friendly());
            assertEquals(ReleaseOutcome.RELEASED, waiter.get().release());
            assertEquals(ReleaseOutcome.RELEASED, held.release());
            assertEquals(List.of(), List.copyOf(warnings), "no further thread may enter the handler");
        } finally {
            over.complete(null);
        }
    }

    @Test
    void aHandlerThatThrowsDisturbsNoCallAndGetsTheNextWarning() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(WaitWarningTest::draining);
                Broker broker = impatient(server, warning -> {
                    warnings.add(warning);
                    throw new IllegalStateException("this test's handler fails");
                })) {
            CompletableFuture<Ticket> waiter = broker.acquireAsync("k", LONG);
            warnings.take();
            warnings.take();
            server.script(friendly());
            assertEquals(ReleaseOutcome.RELEASED, waiter.get().release());
        }
    }
}
