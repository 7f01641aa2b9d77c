package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;
import ticketing.ScriptedServer.Received;

/** Threads that find their broker full, for the tests of the adapters. */
public final class Crowd implements AutoCloseable {
    static final Duration MINUTE = Duration.ofMinutes(1);
    static final AcquireOptions TIMES = AcquireOptions.of(MINUTE, MINUTE);
    private static final int THREAD_COUNT = 20;
    /** In an acquire, the key follows the request id, the wait and the lease. */
    private static final int KEY_OFFSET_BYTES = 10;

    final Broker broker;

    private final ScriptedServer server = ScriptedServer.single(ScriptedServer.occupied());
    private final AtomicInteger refusalCount = new AtomicInteger();
    private final Future<Ticket> occupant;

    Crowd() throws Exception {
        BrokerListener listener = new BrokerListener() {
            @Override
            public void acquireFailed(List<String> keys, TicketingException error, Duration waited) {
                if (error instanceof TicketingException.ClientCapacity) {
                    refusalCount.incrementAndGet();
                }
            }
        };
        broker = Broker.connect(BrokerOptions.single(server.address()).withPendingCountMax(1).withListener(listener));
        occupant = broker.acquireAsync("occupant", TIMES);
    }

    /** Asserts that no thread polls, and that all reach the server in order. The function locks and unlocks a key. */
    public static void assertWaitsInOrder(BiConsumer<Broker, String> lock) throws Exception {
        List<String> keys = IntStream.range(0, THREAD_COUNT).mapToObj(number -> "crowd-" + number).toList();
        try (Crowd crowd = new Crowd()) {
            List<Future<?>> calls = new ArrayList<>();
            for (String key : keys) {
                calls.add(join(Executors.callable(() -> lock.accept(crowd.broker, key))));
            }
            crowd.makeRoom();
            for (Future<?> call : calls) {
                call.get();
            }
            assertEquals(0, crowd.refusalCount.get(), "attempts that the full broker has refused");
            assertEquals(keys, crowd.acquires().stream().map(Crowd::key).filter(keys::contains).distinct().toList());
        }
    }

    /** Makes the call in a new thread, and returns when that thread waits. */
    public static <T> Future<T> join(Callable<T> call) throws InterruptedException {
        return join(() -> {}, call);
    }

    /** Like {@link #join(Callable)}, but the thread first runs the preparation, whose waits do not count. */
    public static <T> Future<T> join(Runnable preparation, Callable<T> call) throws InterruptedException {
        AtomicBoolean isPrepared = new AtomicBoolean();
        FutureTask<T> task = new FutureTask<>(() -> {
            preparation.run();
            isPrepared.set(true);
            return call.call();
        });
        Thread thread = Threads.daemon(task, "crowd");
        thread.start();
        while (!(isPrepared.get() && thread.getState() == Thread.State.TIMED_WAITING) && !task.isDone()) {
            Thread.sleep(1);
        }
        return task;
    }

    /** Grants the call that fills the broker, and all further calls. */
    void makeRoom() throws Exception {
        while (acquires().isEmpty()) {
            Thread.sleep(1);
        }
        server.script(ScriptedServer.friendly());
        acquires().forEach(request -> request.peer().grant(request, 1));
        occupant.get().release();
    }

    @Override
    public void close() throws IOException {
        broker.close();
        server.close();
    }

    private List<Received> acquires() {
        return server.requests.stream().filter(request -> request.op() == 'A').toList();
    }

    private static String key(Received acquire) {
        byte[] body = acquire.body();
        return new String(body, KEY_OFFSET_BYTES, body.length - KEY_OFFSET_BYTES, StandardCharsets.UTF_8);
    }
}
