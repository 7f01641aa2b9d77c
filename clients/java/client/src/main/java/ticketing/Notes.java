package ticketing;

import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Creates queue position hints (Note frames). A hint tells the server when an acquire was first sent, so that the
 * acquire keeps its place in the queue when it is retried.
 */
final class Notes {
    private final long origin = System.nanoTime();
    private final AtomicLong lastFirst = new AtomicLong();

    /**
     * Returns the timestamp for an acquire's first attempt, in microseconds. Timestamps are positive and strictly
     * increasing.
     */
    long first(long now) {
        return lastFirst.accumulateAndGet(micros(now), (last, time) -> Math.max(last + 1, time));
    }

    /** Creates the hint for an acquire, given the timestamp that {@link #first} returned for it. */
    Request note(long first) {
        return new Request(RequestKind.NOTE) {
            @Override
            void encode(ByteBuffer batch, long requestId, long now) {
                Frames.note(batch, requestId, first, Math.max(micros(now), lastFirst.get()));
            }

            @Override
            protected void ended(End end, Reply reply) {
                // The acquire proceeds whether or not the server accepted the hint.
            }
        };
    }

    private long micros(long nanoTime) {
        return TimeUnit.NANOSECONDS.toMicros(nanoTime - origin);
    }
}
