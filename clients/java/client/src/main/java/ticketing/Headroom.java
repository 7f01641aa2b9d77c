package ticketing;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Keeps an adapter's crowd out of a broker's last places, because the holder for which it waits may need one. */
final class Headroom {
    private final Semaphore ordinaryPlaces;
    /** So many callers for one key are a crowd even if each holds another lock. */
    private final int crowdCountMin;

    private final Map<String, Integer> callerCounts = new ConcurrentHashMap<>();

    Headroom(int pendingCountMax) {
        int keptCount = Math.max(1, pendingCountMax / Limits.PENDING_COUNT_PER_URGENT_PLACE);
        this.ordinaryPlaces = new Semaphore(Math.max(1, pendingCountMax - keptCount), true);
        this.crowdCountMin = pendingCountMax / 2;
    }

    /** Makes the call. One of a crowd first waits for an ordinary place, and may use a kept one after the deadline. */
    Ticket admit(String key, boolean isUrgent, long deadline, Supplier<Ticket> call) throws InterruptedException {
        int callerCount = callerCounts.merge(key, 1, Integer::sum);
        boolean isInCrowd = callerCount > 1 && (!isUrgent || callerCount >= crowdCountMin);
        boolean hasPlace = false;
        try {
            hasPlace = ordinaryPlaces.tryAcquire(isInCrowd ? deadline - System.nanoTime() : 0, TimeUnit.NANOSECONDS);
            return call.get();
        } finally {
            if (hasPlace) {
                ordinaryPlaces.release();
            }
            callerCounts.compute(key, (same, count) -> count == 1 ? null : count - 1);
        }
    }
}
