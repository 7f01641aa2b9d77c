package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ScriptedServer.Received;

/** Calls end in time, whatever happens to the threads of the broker. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(30)
class BoundTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));
    private static final AcquireOptions SECOND = AcquireOptions.of(Duration.ofSeconds(1), Duration.ofSeconds(30));

    private final CompletableFuture<Void> over = new CompletableFuture<>();

    private static Broker connectDirectly(ScriptedServer server) {
        return Broker.connect(BrokerOptions.single(server.address()).withCallbackExecutor(Runnable::run));
    }

    /** Blocks the thread of the timers while no call waits for it, and lets the server answer nothing. */
    private void blockTimers(ScriptedServer server, Broker broker) {
        CompletableFuture<Void> blocked = new CompletableFuture<>();
        broker.timers.after(0, () -> {
            blocked.complete(null);
            over.join();
        });
        blocked.join();
        server.script(r -> {});
    }

    @Test
    void anAcquireEndsWithoutTheTimersAndItsLateGrantIsReleased() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = connectDirectly(server)) {
            // A call that waits for the first connection is sent by the timers.
            Ticket first = broker.acquire("k", TIMES);
            blockTimers(server, broker);
            assertThrows(TicketingException.Indeterminate.class, () -> broker.acquire("l", SECOND));
            Received acquire = server.requests.get(1);
            until(() -> server.requests.size() == 3, "the withdrawal");
            server.script(friendly());
            acquire.peer().grant(acquire, 7_777);
            friendly().accept(server.requests.get(2));
            until(() -> server.requests.stream().anyMatch(r -> r.token() == 7_777), "the release");
            first.close();
        } finally {
            over.complete(null);
        }
    }

    @Test
    void aReleaseEndsWithoutTheTimers() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = connectDirectly(server)) {
            Ticket ticket = broker.acquire("l", TIMES);
            blockTimers(server, broker);
            assertThrows(TicketingException.ReleaseUnconfirmed.class, ticket::release);
        } finally {
            over.complete(null);
        }
    }

    @Test
    void closingEndsThoughAReaderIsBlocked() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(r -> {})) {
            Broker broker = connectDirectly(server);
            AtomicBoolean blocked = new AtomicBoolean();
            broker.acquireAsync("k", TIMES).thenRun(() -> {
                blocked.set(true);
                over.join();
            });
            until(() -> server.requests.size() == 1, "the acquire");
            friendly().accept(server.requests.get(0));
            until(blocked::get, "the action");
            assertTimeoutPreemptively(Duration.ofSeconds(10), broker::close);
        } finally {
            over.complete(null);
        }
    }

    @Test
    void aWriterThatDiesIsReplaced() throws Exception {
        AtomicBoolean broken = new AtomicBoolean(true);
        WallClock failsOnce = new WallClock(() -> {
            if (broken.getAndSet(false)) {
                throw new IllegalStateException("a fault that the test has planted");
            }
            return System.currentTimeMillis();
        });
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = new Broker(BrokerOptions.single(server.address()), failsOnce);
                Ticket ticket = broker.acquire("k", TIMES)) {
            assertEquals(1, ticket.token());
        }
    }
}
