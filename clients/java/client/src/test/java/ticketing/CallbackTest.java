package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static ticketing.ScriptedServer.friendly;
import static ticketing.ScriptedServer.occupied;
import static ticketing.ScriptedServer.until;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinWorkerThread;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** How results reach the program's threads. */
@Timeout(60)
class CallbackTest {
    private static final AcquireOptions TIMES = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(30));

    @Test
    void byDefaultOneThreadOfTheBrokerCompletesAllFutures() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(occupied());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            List<CompletableFuture<Thread>> calls = IntStream.range(0, 20)
                    .mapToObj(i -> broker.acquireAsync("k" + i, TIMES).thenApply(ticket -> Thread.currentThread()))
                    .toList();
            until(() -> server.requests.size() == calls.size(), "all requests");
            server.requests.forEach(friendly());
            assertEquals(1, calls.stream().map(CompletableFuture::join).distinct().count());
        }
    }

    @Test
    void actionsKeepTheirOrderThoughTheyMakeBlockingCalls() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(occupied());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            List<Long> steps = new CopyOnWriteArrayList<>();
            List<CompletableFuture<Void>> calls = IntStream.range(0, 20)
                    .mapToObj(i -> broker.acquireAsync("k" + i, TIMES).thenAccept(ticket -> {
                        steps.add(2 * ticket.token());
                        ticket.close();
                        steps.add(2 * ticket.token() + 1);
                    }))
                    .toList();
            until(() -> server.requests.size() == calls.size(), "all requests");
            server.requests.forEach(friendly());

            calls.forEach(CompletableFuture::join);
            assertEquals(steps.stream().sorted().toList(), steps);
        }
    }

    @Test
    void anActionMayWaitForAnotherCall() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            List<CompletableFuture<ReleaseOutcome>> calls = IntStream.range(0, 20)
                    .mapToObj(i -> broker.acquireAsync("k" + i, TIMES))
                    .map(call -> call.thenApply(ticket -> ticket.releaseAsync().join()))
                    .toList();
            for (CompletableFuture<ReleaseOutcome> call : calls) {
                assertEquals(ReleaseOutcome.RELEASED, call.get(10, TimeUnit.SECONDS));
            }
        }
    }

    @Test
    void callsEndThoughTheExecutorRejectsTheirCallbacks() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(BrokerOptions.single(server.address()).withCallbackExecutor(task -> {
                    throw new RejectedExecutionException("full");
                }))) {
            until(() -> server.peers.size() == 2, "two connections");
            for (int call = 0; call < 3; call++) {
                assertEquals(
                        ReleaseOutcome.RELEASED,
                        broker.acquireAsync("k", TIMES).thenCompose(Ticket::releaseAsync).get());
            }
            assertEquals(2, server.peers.size());
        }
    }

    @Test
    void callbacksResumeAfterAShortageOfThreads() throws Exception {
        AtomicInteger refusalsLeft = new AtomicInteger(3);
        Timers timers = new Timers();
        Callbacks callbacks = new Callbacks(null, timers, pool -> new ForkJoinWorkerThread(pool) {
            @Override
            public void start() {
                if (refusalsLeft.getAndDecrement() > 0) {
                    throw new OutOfMemoryError("unable to create native thread");
                }
                super.start();
            }
        });

        try {
            CountDownLatch done = new CountDownLatch(2);
            callbacks.execute(done::countDown);
            callbacks.execute(done::countDown);
            assertTrue(done.await(20, TimeUnit.SECONDS));
        } finally {
            timers.close();
            callbacks.close();
        }
    }

    @Test
    void theWorkBudgetIsCheckedWhenTheCallbackRuns() throws Exception {
        var callbacks = new LinkedBlockingQueue<Runnable>();
        try (ScriptedServer server = ScriptedServer.single(friendly());
                Broker broker = Broker.connect(
                        BrokerOptions.single(server.address()).withCallbackExecutor(callbacks::add))) {
            AcquireOptions second = AcquireOptions.of(Duration.ofSeconds(5), Duration.ofSeconds(1));
            CompletableFuture<Ticket> call = broker.acquireAsync("k", second);
            Runnable callback = callbacks.take();
            // The executor is busy for the whole lease.
            Thread.sleep(1_000);
            callback.run();
            ExecutionException failure = assertThrows(ExecutionException.class, call::get);
            assertTrue(failure.getCause() instanceof TicketingException.InsufficientLease);
            until(() -> server.requests.stream().anyMatch(r -> r.op() == 'R'), "the release");
        }
    }

    @Test
    void anExceptionOfABlockingCallShowsTheCaller() throws Exception {
        try (ScriptedServer server = ScriptedServer.single(r -> r.peer().reply('B', r.requestId()));
                Broker broker = Broker.connect(BrokerOptions.single(server.address()))) {
            TicketingException busy = assertThrows(TicketingException.Busy.class, () -> broker.acquire("k", TIMES));
            assertTrue(Arrays.stream(busy.getStackTrace())
                    .anyMatch(frame -> frame.getClassName().equals(CallbackTest.class.getName())));
        }
    }

    @Test
    void aGrantOnItsWayToACancelledCallIsReleasedBeforeClosing() throws Exception {
        var deliveries = new LinkedBlockingQueue<Runnable>();
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            BrokerOptions options = BrokerOptions.single(server.address()).withCallbackExecutor(deliveries::add);
            try (Broker broker = Broker.connect(options)) {
                CompletableFuture<Ticket> call = broker.acquireAsync("k", TIMES);
                Runnable delivery = deliveries.take();
                assertTrue(call.cancel(false));
                delivery.run();
            }
            assertEquals(List.of('A', 'R'), server.requests.stream().map(ScriptedServer.Received::op).toList());
            assertEquals(1, server.requests.get(1).token());
        }
    }

    /** The README recommends {@code orTimeout} for a wait of less than a second. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aGrantThatCoincidesWithOrTimeoutIsReleased(boolean isDeliveredAtOnce) throws Exception {
        var deliveries = new LinkedBlockingQueue<Runnable>();
        try (ScriptedServer server = ScriptedServer.single(friendly())) {
            BooleanSupplier isReleased = () -> server.requests.stream().anyMatch(r -> r.op() == 'R' && r.token() == 1);
            BrokerOptions options = BrokerOptions.single(server.address()).withCallbackExecutor(deliveries::add);
            try (Broker broker = Broker.connect(options)) {
                CompletableFuture<Ticket> call = broker.acquireAsync("k", TIMES);
                Runnable delivery = deliveries.take();
                // A future runs its newest action first, so this delivers before the broker has noticed the timeout.
                var timedOut = call.whenComplete((_, _) -> {
                    if (isDeliveredAtOnce) {
                        delivery.run();
                    }
                });
                call.orTimeout(200, TimeUnit.MILLISECONDS);

                ExecutionException failure = assertThrows(ExecutionException.class, timedOut::get);
                assertInstanceOf(TimeoutException.class, failure.getCause());
                if (!isDeliveredAtOnce) {
                    // Closing the broker would release an undelivered grant too.
                    until(isReleased, "the release");
                }
            }

            // Closing has waited for the releases that had begun, and the garbage collector can't begin one any more.
            assertTrue(isReleased.getAsBoolean());
        }
    }
}
