package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static ticketing.ScriptedServer.friendly;

import java.net.ConnectException;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ScriptedServer.Received;

/** Errors say what the client knows about their cause. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class MessagesTest {
    private static final String TOKEN = "a-token-that-is-wrong";
    private static final String OVERRUN = " ended before the work did, so another client may have held the key; ";
    private static final AcquireOptions BRIEF = AcquireOptions.of(Duration.ofSeconds(20), Duration.ofSeconds(3));

    @Test
    void timeoutGivesOneStep() {
        assertEquals(
                "timed out waiting for the lock; ticketing-server locks shows who holds the key \"k\"",
                new TicketingException.Timeout(List.of(new byte[] {'k'})).getMessage());
    }

    @Test
    void aRefusalNamesOnlyWhatTheClientHas() {
        BrokerOptions single = BrokerOptions.single("127.0.0.1:1");
        BrokerOptions cluster =
                BrokerOptions.cluster(List.of("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"), "0".repeat(64));

        Map.of(
                single,
                "the server needs a token, and none was given; put it in the URL, as in ticketing://TOKEN@HOST",
                single.withToken(TOKEN),
                "127.0.0.1:1 refused the token; check that it is this server's client token",
                cluster,
                "the cluster needs a token, and none was given, or it has a different fingerprint; "
                        + "use the cluster's complete URL",
                cluster.withToken(TOKEN),
                "the cluster refused the token, or has a different fingerprint; check both")
                .forEach((given, text) -> assertEquals(text, new TicketingException.Unauthorized(given).getMessage()));
    }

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
    void aHelloOfTheOtherModeSaysWhatTheServerIs() {
        assertEquals(
                "this is a node of a cluster; use the cluster's URL, with all its nodes and its fingerprint",
                modeFault(1, Handshake.Expected.single()));
        assertEquals(
                "this is a single server; use its address alone, without a fingerprint",
                modeFault(0, new Handshake.Expected(3, new byte[32])));
    }

    @Test
    void insufficientLeaseBlamesTheLeaseOnlyWithABudget() throws Exception {
        AcquireOptions hold = BRIEF.withHoldMax(Duration.ofMinutes(1));
        try (ScriptedServer server = ScriptedServer.single(confirmingRenewals(0));
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            assertEquals(
                    "the lease ran out before this process could use the lock, as after a pause; "
                            + "retry, with a longer lease if this recurs",
                    assertThrows(TicketingException.InsufficientLease.class, () -> broker.acquire("k", hold))
                            .getMessage());

            AcquireOptions tight = BRIEF.withBudget(Duration.ofSeconds(3).minusNanos(1));
            assertEquals(
                    "the lock was granted with too little lease left and is being released; ask for a longer lease",
                    assertThrows(TicketingException.InsufficientLease.class, () -> broker.acquire("k", tight))
                            .getMessage());
        }
    }

    @Test
    void aPlainLeaseThatRanOutGivesItsLength() throws Exception {
        assertEquals("the lease of 3 s" + OVERRUN + "ask for a longer lease", overrun(BRIEF, friendly()));
    }

    @Test
    void aLongHoldThatReachedItsMaximumSaysSo() throws Exception {
        assertEquals(
                "the long hold of 4 s" + OVERRUN + "raise holdMax",
                overrun(BRIEF.withHoldMax(Duration.ofSeconds(4)), friendly()));
    }

    @Test
    void aLongHoldThatWasLostPointsToTheLog() throws Exception {
        assertEquals(
                "the long hold" + OVERRUN
                        + "a renewal failed or an operator freed it, so look for the key in the server's log",
                overrun(BRIEF.withHoldMax(Duration.ofMinutes(1)), confirmingRenewals(1)));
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

    private static String modeFault(int mode, Handshake.Expected expected) {
        byte[] hello = ByteBuffer.allocate(Handshake.HELLO_SIZE)
                .put("TCKCLI3\0".getBytes(StandardCharsets.US_ASCII))
                .putShort((short) 3)
                .put((byte) mode)
                .array();
        return assertThrows(ProtocolFault.class, () -> Handshake.prove(hello, expected, new byte[0])).getMessage();
    }

    /** Confirms the first {@code count} renewals, and answers later ones with "not held". */
    private static Consumer<Received> confirmingRenewals(int count) {
        Consumer<Received> friendly = friendly();
        AtomicInteger seen = new AtomicInteger();
        return request -> {
            if (request.op() == 'G' && seen.incrementAndGet() > count) {
                request.peer().reply('N', request.requestId());
            } else {
                friendly.accept(request);
            }
        };
    }

    /** Returns the message for work that continues until its lock has ended. */
    private static String overrun(AcquireOptions times, Consumer<Received> script) throws Exception {
        try (ScriptedServer server = ScriptedServer.single(script);
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            Ticket ticket = broker.acquire("k", times);
            ticket.leaseEnd().get();
            return assertThrows(TicketingException.LeaseEnded.class, ticket::close).getMessage();
        }
    }
}
