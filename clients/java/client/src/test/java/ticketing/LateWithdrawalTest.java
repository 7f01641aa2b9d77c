package ticketing;

import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import ticketing.ScriptedServer.Received;

/** After a pause, a broker's threads wake up in any order. Closing must wait for the withdrawal whichever is first. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class LateWithdrawalTest {
    private static final Duration WAIT = Duration.ofSeconds(1);
    private static final AcquireOptions TIMES = AcquireOptions.of(WAIT, Duration.ofSeconds(30));
    private static final int CLOSE_HEAD_START_MILLIS = 500;

    private final CompletableFuture<Void> paused = new CompletableFuture<>();
    private final CompletableFuture<Void> resumed = new CompletableFuture<>();

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theReaderFindsTheLossAfterTheGrace(boolean isLongWait) throws Exception {
        try (ScriptedServer server = ScriptedServer.single(occupied())) {
            try (Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
                // The timers send a call that has to wait for a connection.
                broker.awaitReady(Duration.ofSeconds(30));
                broker.timers.after(0, this::pause);
                paused.join();
                CompletableFuture<Ticket> call = broker.acquireAsync("k", isLongWait ? TIMES.withWaitMax(WAIT) : TIMES);
                Received acquire = firstRequest(server);

                Thread.sleep(WAIT.plus(Limits.ANSWER_GRACE).toMillis());
                acquire.peer().cut();
                Throwable failure = assertThrows(ExecutionException.class, call::get).getCause();
                assertInstanceOf(TicketingException.Indeterminate.class, failure);
                resumed.complete(null);
            }

            assertWithdrawn(server);
        } finally {
            resumed.complete(null);
        }
    }

    @Test
    void theCallEndsWhileTheReaderIsStillEndingTheSession() throws Exception {
        // The writer reads the wall clock, and the reader waits for the writer before it reports lost requests.
        AtomicBoolean pausesWriter = new AtomicBoolean();
        WallClock clock = new WallClock(() -> {
            if (pausesWriter.get() && Thread.currentThread().getName().endsWith("-writer")) {
                pause();
            }
            return System.currentTimeMillis();
        });

        // A reply to a name or a probe would make the reader wait for the paused writer's lock too early.
        Consumer<Received> ignoringProbes = request -> {
            if (!request.withdraws(request)) {
                occupied().accept(request);
            }
        };

        try (ScriptedServer server = ScriptedServer.single(ignoringProbes);
                Broker broker = new Broker(BrokerOptions.single(server.address()).withClientName("off"), clock)) {
            CompletableFuture<Ticket> call = broker.acquireAsync("k", TIMES.withWaitMax(Duration.ofMinutes(1)));
            Received acquire = firstRequest(server);
            pausesWriter.set(true);
            broker.acquireAsync("other", TIMES);
            paused.join();
            acquire.peer().socket().shutdownOutput();
            until(acquire.peer().socket()::isClosed, "the client's close");

            // The end of the grace and a blocking caller's own time limit withdraw in the same way.
            assertTrue(call.cancel(false));
            CompletableFuture<Void> closing = CompletableFuture.runAsync(broker::close);
            assertThrows(TimeoutException.class, () -> closing.get(CLOSE_HEAD_START_MILLIS, TimeUnit.MILLISECONDS));
            resumed.complete(null);
            closing.join();

            assertWithdrawn(server);
        } finally {
            resumed.complete(null);
        }
    }

    private void pause() {
        paused.complete(null);
        resumed.join();
    }

    private static Received firstRequest(ScriptedServer server) {
        until(() -> !server.requests.isEmpty(), "the acquire");
        return server.requests.get(0);
    }

    private static void assertWithdrawn(ScriptedServer server) {
        Received acquire = server.requests.get(0);
        assertTrue(server.requests.stream().anyMatch(request -> request.withdraws(acquire)), "no withdrawal arrived");
    }
}
