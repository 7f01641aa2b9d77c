package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Which calls get past the waiters of many keys, who have taken all ordinary places of a broker. */
@Timeout(300)
class HeadroomTest {
    private static final int PENDING_COUNT_MAX = 1024;
    private static final int ORDINARY_PLACE_COUNT = 1000;
    private static final int KEPT_PLACE_COUNT = 16;
    private static final int BUSY_KEY_COUNT = 25;
    private static final int GROUP_THREAD_COUNT = 8;
    private static final int CROWD_THREAD_COUNT = 20;

    private final Headroom headroom = new Headroom(PENDING_COUNT_MAX);
    private final List<Callers> groups = new ArrayList<>();

    @BeforeEach
    void fillTheOrdinaryPlaces() throws InterruptedException {
        for (int index = 0; index < BUSY_KEY_COUNT; index++) {
            call("busy-" + index, ORDINARY_PLACE_COUNT / BUSY_KEY_COUNT);
        }
    }

    @AfterEach
    void endTheCalls() {
        groups.forEach(group -> group.answer.complete(null));
    }

    @Test
    void aFewCallersOfAnotherKeyPassAgainAndAgain() throws InterruptedException {
        assertEquals(0, call("busy-0", CROWD_THREAD_COUNT).admittedCount.get());
        for (int round = 0; round < 2; round++) {
            Callers group = call("free", GROUP_THREAD_COUNT);
            assertEquals(GROUP_THREAD_COUNT, group.admittedCount.get());
            group.answer.complete(null);
            for (Thread thread : group.threads) {
                thread.join();
            }
        }
    }

    @Test
    void onlyTheFirstCallersOfLaterCrowdsTakeKeptPlaces() throws InterruptedException {
        List<String> keys = List.of("second", "third", "fourth");
        int admittedCount = 0;
        for (String key : keys) {
            admittedCount += call(key, CROWD_THREAD_COUNT).admittedCount.get();
        }
        assertEquals(keys.size() + PENDING_COUNT_MAX - ORDINARY_PLACE_COUNT - KEPT_PLACE_COUNT, admittedCount);
    }

    /** Returns when each thread has been admitted or waits for a place, which is its only wait with a time limit. */
    private Callers call(String key, int threadCount) throws InterruptedException {
        Callers group = new Callers();
        groups.add(group);
        for (int index = 0; index < threadCount; index++) {
            group.threads.add(Threads.daemon(() -> group.acquire(key), "caller"));
        }
        group.threads.forEach(Thread::start);
        while (group.admittedCount.get() + group.waitingCount() < threadCount) {
            Thread.sleep(1);
        }
        return group;
    }

    private final class Callers {
        final List<Thread> threads = new ArrayList<>();
        final AtomicInteger admittedCount = new AtomicInteger();
        final CompletableFuture<Ticket> answer = new CompletableFuture<>();

        long waitingCount() {
            return threads.stream().filter(thread -> thread.getState() == Thread.State.TIMED_WAITING).count();
        }

        void acquire(String key) {
            try {
                headroom.admit(key, false, System.nanoTime() + Duration.ofHours(1).toNanos(), () -> {
                    admittedCount.incrementAndGet();
                    return answer.join();
                });
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
