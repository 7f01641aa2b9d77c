package ticketing;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static ticketing.ScriptedServer.friendly;

import java.time.temporal.ChronoUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Waiting for a connection. */
@Timeout(60)
class ReadyTest {
    @Test
    void theTimeoutMayBeEndless() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            broker.awaitReady(ChronoUnit.FOREVER.getDuration());

            assertFalse(server.peers.isEmpty());
        }
    }
}
