package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;

/** Tests of the client against a scripted server. */
@Timeout(60)
class BrokerTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    private final List<AutoCloseable> open = new ArrayList<>();

    @AfterEach
    void closeAll() throws Exception {
        Collections.reverse(open);
        for (AutoCloseable closeable : open) {
            closeable.close();
        }
    }

    private ScriptedServer serve(java.util.function.Consumer<ScriptedServer.Received> script) throws Exception {
        ScriptedServer server = ScriptedServer.single(script);
        open.add(server);
        return server;
    }

    private Broker connect(BrokerOptions options) {
        Broker broker = Broker.connect(options);
        open.add(broker);
        return broker;
    }

    private Broker connect(ScriptedServer server) {
        return connect(BrokerOptions.single(server.address()));
    }

    private static void assertFails(ErrorCode code, org.junit.jupiter.api.function.Executable call) {
        assertEquals(code, assertThrows(TicketingException.class, call).code());
    }

    @Test
    void acquiresAndReleasesOneKeyAndASet() throws Exception {
        ScriptedServer server = serve(friendly());
        Broker broker = connect(server);
        Ticket ticket = broker.acquire("order-1", TIMES);
        assertEquals(1, ticket.token());
        assertEquals(List.of("order-1"), ticket.keys());
        assertFalse(ticket.domain().isCluster());
        assertEquals("single", ticket.domain().toString());
        assertTrue(ticket.remaining().compareTo(Duration.ofSeconds(29)) > 0);
        assertTrue(ticket.remaining().compareTo(Duration.ofSeconds(30)) <= 0);
        assertEquals(ReleaseOutcome.RELEASED, ticket.release());
        assertEquals(ReleaseOutcome.RELEASED, ticket.release());
        try (Ticket set = broker.acquireSet(List.of("b", "a", "b"), TIMES)) {
            assertEquals(List.of("a", "b"), set.keys());
        }
        broker.acquireSet(List.of("x", "x"), TIMES).close();
        assertEquals("ARSGAR", server.requests.stream().map(r -> "" + r.op()).collect(Collectors.joining()));
    }

    @Test
    void requestsGoToTheLeaderNamedByM() throws Exception {
        byte[] fingerprint = new byte[32];
        var grant = friendly();
        List<ScriptedServer> servers = new ArrayList<>();
        for (int slot = 0; slot < 3; slot++) {
            boolean leads = slot == 2;
            servers.add(new ScriptedServer(ScriptedServer.socket(0), slot, fingerprint, r -> {
                if (leads) {
                    grant.accept(r);
                } else {
                    r.peer().reply('M', r.requestId(), (byte) 2);
                }
            }));
        }
        open.addAll(servers);
        Broker broker = connect(BrokerOptions.cluster(
                servers.stream().map(ScriptedServer::address).toList(), "00".repeat(32)));
        Ticket ticket = broker.acquire("k", TIMES);
        assertTrue(ticket.domain().isCluster());
        assertEquals(ticket.domain().fingerprint(), ticket.domain().toString());
        ticket.close();
        IntSupplier others = () -> servers.get(0).requests.size() + servers.get(1).requests.size();
        int before = others.getAsInt();
        IntStream.range(0, 5).forEach(index -> broker.acquire("k", TIMES).close());
        assertEquals(before, others.getAsInt());
    }

    @Test
    void anInterruptCancelsTheAcquireAndStaysSet() throws Exception {
        ScriptedServer server = serve(occupied());
        Broker broker = connect(server);
        AtomicReference<Throwable> failure = new AtomicReference<>();
        AtomicInteger interrupted = new AtomicInteger();
        Thread caller = new Thread(() -> {
            try {
                broker.acquire("k", TIMES);
            } catch (TicketingException cancelled) {
                failure.set(cancelled);
                interrupted.set(Thread.currentThread().isInterrupted() ? 1 : 0);
            }
        });
        caller.start();
        until(() -> server.requests.size() == 1, "the request");
        caller.interrupt();
        caller.join();
        assertTrue(failure.get() instanceof TicketingException.Cancelled);
        assertEquals(1, interrupted.get());
    }

    @Test
    void invalidInputIsRefusedBeforeSending() throws Exception {
        ScriptedServer server = serve(friendly());
        Broker broker = connect(server);
        for (String key : List.of("", "a b", "a\n", "a\r", "k".repeat(129), "\ud800")) {
            assertFails(ErrorCode.INVALID_INPUT, () -> broker.acquire(key, TIMES));
        }
        List<String> many = IntStream.range(0, 17).mapToObj(i -> "k" + i).toList();
        assertFails(ErrorCode.INVALID_INPUT, () -> broker.acquireSet(many, TIMES));
        assertFails(ErrorCode.INVALID_INPUT, () -> broker.acquireSet(List.of(), TIMES));
        Duration lease = Duration.ofSeconds(30);
        for (long wait : new long[] {-1, 255_001}) {
            assertFails(ErrorCode.INVALID_INPUT, () -> AcquireOptions.of(Duration.ofMillis(wait), lease));
        }
        for (long bad : new long[] {0, 1500, 251_000}) {
            assertFails(ErrorCode.INVALID_INPUT, () -> AcquireOptions.of(Duration.ZERO, Duration.ofMillis(bad)));
        }
        assertFails(ErrorCode.INVALID_INPUT, () -> TIMES.withBudget(Duration.ofSeconds(30)));
        assertTrue(server.requests.isEmpty());
        assertEquals(255, AcquireOptions.of(Duration.ofMillis(254_001), lease).waitSeconds());
    }

    @Test
    void anExceptionForNullNamesTheArgument() throws Exception {
        Broker broker = connect(serve(friendly()));
        BrokerOptions options = BrokerOptions.single("127.0.0.1:1");
        Duration second = Duration.ofSeconds(1);
        Map<Executable, String> calls = Map.ofEntries(
                Map.entry(() -> Broker.connect(null), "options"),
                Map.entry(() -> broker.awaitReady(null), "timeout"),
                Map.entry(() -> broker.acquire(null, TIMES), "key"),
                Map.entry(() -> broker.acquire("k", null), "options"),
                Map.entry(() -> broker.acquireAsync(null, TIMES), "key"),
                Map.entry(() -> broker.acquireSet(null, TIMES), "keys"),
                Map.entry(() -> broker.acquireSet(Collections.singleton(null), TIMES), "an element of keys"),
                Map.entry(() -> BrokerOptions.single(null), "address"),
                Map.entry(() -> BrokerOptions.cluster(null, "00".repeat(32)), "addresses"),
                Map.entry(
                        () -> BrokerOptions.cluster(Collections.nCopies(3, null), "00".repeat(32)),
                        "an element of addresses"),
                Map.entry(() -> BrokerOptions.cluster(List.of(), null), "fingerprint"),
                Map.entry(() -> options.withToken((String) null), "token"),
                Map.entry(() -> options.withToken((byte[]) null), "token"),
                Map.entry(() -> options.withTls(null), "options"),
                Map.entry(() -> options.withCallbackExecutor(null), "executor"),
                Map.entry(() -> AcquireOptions.of(null, second), "wait"),
                Map.entry(() -> AcquireOptions.of(second, null), "lease"),
                Map.entry(() -> TIMES.withBudget(null), "budget"),
                Map.entry(() -> TlsOptions.caFile(null), "pem"),
                Map.entry(() -> TlsOptions.systemRoots().serverName(null), "name"));
        calls.forEach((call, name) -> assertEquals(name, assertThrows(NullPointerException.class, call).getMessage()));
    }

    @Test
    void closeEndsPendingCallsAndThreads() throws Exception {
        ScriptedServer server = serve(occupied());
        Broker broker = connect(server);
        CompletableFuture<Ticket> future = broker.acquireAsync("k", TIMES);
        until(() -> server.requests.size() == 1, "the request");
        broker.close();
        ExecutionException failure = assertThrows(ExecutionException.class, future::get);
        assertTrue(failure.getCause() instanceof TicketingException.Indeterminate);
        broker.close();
        assertFails(ErrorCode.CLOSED, () -> broker.acquire("k", TIMES));
        String name = "ticketing-127.0.0.1:" + server.port();
        assertTrue(Thread.getAllStackTraces().keySet().stream().noneMatch(t -> t.getName().startsWith(name)));
    }

    @Test
    void manyCallersShareOneBroker() throws Exception {
        ScriptedServer server = serve(friendly());
        Broker broker = connect(server);
        List<CompletableFuture<ReleaseOutcome>> all = IntStream.range(0, 500)
                .mapToObj(i -> broker.acquireAsync("k" + i, TIMES).thenCompose(Ticket::releaseAsync))
                .toList();
        for (CompletableFuture<ReleaseOutcome> one : all) {
            assertEquals(ReleaseOutcome.RELEASED, one.get());
        }
    }
}
