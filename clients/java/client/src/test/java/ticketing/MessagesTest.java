package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.ConnectException;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** Errors say what the client knows about their cause. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class MessagesTest {
    private static final String OVERRUN = " ended before the work did, so another client may have held the key; ";

    @Test
    void onlyAnAddressThatNobodyGaveIsCalledTheDefault() {
        ConnectException refused = new ConnectException("Connection refused");

        assertEquals(
                "nothing is listening on this address, which is the default because no URL was given; "
                        + "set TICKETING_URL to your server's URL",
                Reasons.of(refused, BrokerOptions.fromEnv(Map.of())));
        for (BrokerOptions given : List.of(
                BrokerOptions.single("127.0.0.1"),
                BrokerOptions.fromUrl("ticketing://127.0.0.1"),
                BrokerOptions.fromEnv(Map.of("TICKETING_ADDRESSES", "127.0.0.1")))) {
            assertFalse(Reasons.of(refused, given).contains("default"));
        }
    }

    @Test
    void aServerThatClosesAtOnceIsReportedAsClosed() throws Exception {
        BlockingQueue<String> reasons = new LinkedBlockingQueue<>();

        try (ServerSocket mute = ScriptedServer.socket(0);
                Broker broker = Broker.connect(reportingTo(reasons, mute))) {
            mute.accept().close();

            assertEquals("java.io.EOFException; check the address, the server and the TLS settings", reasons.take());
            assertThrows(TicketingException.NotConnected.class, () -> broker.awaitReady(Duration.ZERO));
        }
    }

    @Test
    void aServerThatClosesAfterAWaitHasSentNothing() throws Exception {
        BlockingQueue<String> reasons = new LinkedBlockingQueue<>();

        try (ServerSocket mute = ScriptedServer.socket(0);
                Broker broker = Broker.connect(reportingTo(reasons, mute))) {
            assertThrows(
                    TicketingException.NotConnected.class,
                    () -> broker.awaitReady(Limits.PROMPT_CLOSE.multipliedBy(2)));
            mute.accept().close();

            assertEquals(Reasons.SILENT, reasons.take());
            assertEquals(
                    "no server could be reached: 127.0.0.1:" + mute.getLocalPort() + ": " + Reasons.SILENT,
                    assertThrows(TicketingException.NotConnected.class, () -> broker.awaitReady(Duration.ofSeconds(1)))
                            .getMessage());
        }
    }

    @Test
    void theSpareConnectionAddsNothingToAFailure() throws Exception {
        BlockingQueue<String> reasons = new LinkedBlockingQueue<>();

        try (ServerSocket mute = ScriptedServer.socket(0);
                Broker broker = Broker.connect(reportingTo(reasons, mute).withTls(TlsOptions.insecure()))) {
            // The other connection stays in its handshake.
            mute.accept().close();
            String reason = reasons.take();

            assertEquals(
                    "no server could be reached: 127.0.0.1:" + mute.getLocalPort() + ": " + reason,
                    assertThrows(TicketingException.NotConnected.class, () -> broker.awaitReady(Duration.ZERO))
                            .getMessage());
        }
    }

    @Test
    void leaseEndedWithoutDetailsNamesEveryCause() {
        assertEquals(
                "the lease" + OVERRUN + "if the work needs more time, ask for a longer lease or hold; "
                        + "if a long hold ended early, a renewal failed or an operator freed it, "
                        + "so look for the key in the server's log",
                new TicketingException.LeaseEnded().getMessage());
    }

    /** Returns options for that server, with a listener that collects the reasons why connections fail. */
    private static BrokerOptions reportingTo(BlockingQueue<String> reasons, ServerSocket server) {
        return BrokerOptions.single("127.0.0.1:" + server.getLocalPort()).withListener(new BrokerListener() {
            @Override
            public void disconnected(String address, String reason) {
                reasons.add(reason);
            }
        });
    }
}
