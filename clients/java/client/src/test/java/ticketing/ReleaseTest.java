package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import ticketing.ScriptedServer.Received;

/** Releases under load, after failures and while the broker closes. */
@Execution(ExecutionMode.CONCURRENT)
@Timeout(60)
class ReleaseTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    /** Grants all acquires, and does not answer releases. */
    private static Consumer<Received> silent() {
        Consumer<Received> grant = friendly();
        return r -> {
            if (r.op() == 'A') {
                grant.accept(r);
            }
        };
    }

    private static void assertUnconfirmed(CompletableFuture<ReleaseOutcome> release) {
        ExecutionException failure = assertThrows(ExecutionException.class, release::get);
        assertTrue(failure.getCause() instanceof TicketingException.ReleaseUnconfirmed, failure.toString());
    }

    @Test
    void aLockIsLostOnlyIfNoAttemptOfItsOwnCanHaveFreedIt() throws Exception {
        // The answers to the attempts of one release, and whether the lock was lost. E means NoLeader.
        var cases = Map.of("R", false, "N", true, "EN", true, "IN", false);
        for (String answers : cases.keySet()) {
            var next = new AtomicInteger();
            try (ScriptedServer server = ScriptedServer.single(friendly());
                    Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
                Ticket ticket = broker.acquire("k", TIMES);
                assertEquals(false, ticket.isLost());
                server.script(r -> {
                    char op = answers.charAt(Math.min(next.getAndIncrement(), answers.length() - 1));
                    r.peer().reply(op, r.requestId(), op == 'E' ? new byte[] {Reply.CODE_NO_LEADER} : new byte[0]);
                });
                ticket.release();
                assertEquals(cases.get(answers), ticket.isLost(), answers);
            }
        }
    }

    @Test
    void anyNumberOfLocksCanBeReleasedAtOnce() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            // In groups, because 5,000 round trips in series take a minute on a busy machine.
            List<Ticket> tickets = new ArrayList<>();
            while (tickets.size() < 5_000) {
                IntStream group = IntStream.range(tickets.size(), tickets.size() + 100);
                var acquires = group.mapToObj(i -> broker.acquireAsync("k" + i, TIMES)).toList();
                acquires.forEach(acquire -> tickets.add(acquire.join()));
            }
            server.script(silent());
            var releases = tickets.stream().map(Ticket::releaseAsync).toList();
            until(() -> server.requests.stream().filter(r -> r.op() == 'R').count() >= 5_000, "all releases");
            server.script(friendly());
            server.requests.stream().filter(r -> r.op() == 'R').forEach(r -> r.peer().reply('R', r.requestId()));
            for (CompletableFuture<ReleaseOutcome> release : releases) {
                assertEquals(ReleaseOutcome.RELEASED, release.get());
            }
        }
    }

    @Test
    void aReleaseThatFailedCanBeTriedAgain() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(silent());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            Ticket ticket = broker.acquire("k", TIMES);
            CompletableFuture<ReleaseOutcome> first = ticket.releaseAsync();
            assertUnconfirmed(ticket.releaseAsync());
            assertUnconfirmed(first);
            server.script(friendly());
            assertEquals(ReleaseOutcome.RELEASED, ticket.release());
            int count = server.requests.size();
            assertEquals(ReleaseOutcome.RELEASED, ticket.release());
            assertEquals(count, server.requests.size());
        }
    }

    @Test
    void anInterruptedThreadThatClosesTheBrokerLosesNoRelease() throws Exception {
        CountDownLatch closing = new CountDownLatch(1);
        try (ScriptedServer server = ScriptedServer.single(silent())) {
            Broker broker = Broker.connect(BrokerOptions.single(server.address()));
            Ticket ticket = broker.acquire("k", TIMES);
            Ticket another = broker.acquire("l", TIMES);
            CompletableFuture<ReleaseOutcome> release = ticket.releaseAsync();
            until(() -> server.requests.size() == 3, "the release");
            Thread closer = new Thread(() -> {
                Thread.currentThread().interrupt();
                closing.countDown();
                broker.close();
            });
            closer.start();
            closing.await();
            until(() -> ConformanceDriver.isClosed(broker), "closing");
            server.script(friendly());
            // A release that begins now is carried out too.
            assertEquals(ReleaseOutcome.RELEASED, another.release());
            assertEquals(ReleaseOutcome.RELEASED, release.get());
            closer.join();
        }
    }

    @Test
    void closingEndsReleasesThatGetNoAnswer() throws Exception {
        ScriptedServer server = ScriptedServer.single(silent());
        Broker broker = Broker.connect(BrokerOptions.single(server.address()));
        Ticket ticket = broker.acquire("k", TIMES);
        Ticket another = broker.acquire("l", TIMES);
        CompletableFuture<ReleaseOutcome> release = ticket.releaseAsync();
        server.close();
        Thread.currentThread().interrupt();
        broker.close();
        assertTrue(Thread.interrupted());
        assertUnconfirmed(release);
        assertThrows(TicketingException.Closed.class, another::release);
    }
}
