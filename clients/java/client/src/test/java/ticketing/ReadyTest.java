package ticketing;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.until;

import java.net.ServerSocket;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Waiting for a connection. */
@Timeout(60)
class ReadyTest {
    @Test
    void closeEndsTheWait() throws Exception {
        try (ServerSocket mute = ScriptedServer.socket(0)) {
            Broker broker = Broker.connect(BrokerOptions.single("127.0.0.1:" + mute.getLocalPort()));
            FutureTask<Void> ready = new FutureTask<>(() -> broker.awaitReady(Duration.ofMinutes(1)), null);
            Thread waiter = Threads.daemon(ready, "waiter");

            try (broker) {
                waiter.start();
                until(() -> waiter.getState() == Thread.State.TIMED_WAITING, "the wait");
            }

            ExecutionException failure = assertThrows(ExecutionException.class, () -> ready.get(20, TimeUnit.SECONDS));
            assertInstanceOf(TicketingException.Closed.class, failure.getCause());
        }
    }

    @Test
    void theTimeoutMayBeEndless() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            broker.awaitReady(ChronoUnit.FOREVER.getDuration());

            assertFalse(server.peers.isEmpty());
        }
    }
}
