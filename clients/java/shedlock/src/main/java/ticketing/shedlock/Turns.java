package ticketing.shedlock;

import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import ticketing.AcquireOptions;
import ticketing.Broker;
import ticketing.Ticket;
import ticketing.TicketingException;

/** Lets a job wait its turn while the broker has as many pending calls as it allows. */
final class Turns {
    private static final Duration WAIT_MAX = Duration.ofSeconds(30);
    private static final Duration PAUSE_MAX = Duration.ofMillis(100);

    private Turns() {}

    /** Like {@link Broker#acquire}, but a full broker is an error only after the wait or an interrupt. */
    static Ticket acquire(Broker broker, String key, AcquireOptions options) {
        long begunAt = System.nanoTime();
        while (true) {
            try {
                return broker.acquire(key, options);
            } catch (TicketingException.ClientCapacity full) {
                if (System.nanoTime() - begunAt >= WAIT_MAX.toNanos() || Thread.currentThread().isInterrupted()) {
                    throw full;
                }
                LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(PAUSE_MAX.toNanos()));
            }
        }
    }
}
