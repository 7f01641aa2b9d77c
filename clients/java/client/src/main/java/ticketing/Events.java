package ticketing;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Consumer;

/** Reports the events of a broker to the program's listener. Without one, it does nothing. */
final class Events {
    private final BrokerListener listener;
    private final Executor thread;

    /** The listener may be {@code null}. */
    Events(BrokerListener listener, Executor thread) {
        this.listener = listener;
        this.thread = thread;
    }

    void connected(Endpoint address) {
        if (listener != null) {
            report(to -> to.connected(address.toString()));
        }
    }

    void disconnected(Endpoint address, String reason) {
        if (listener != null) {
            report(to -> to.disconnected(address.toString(), reason));
        }
    }

    /** The error is {@code null} if the call returned a ticket. */
    void acquireEnded(List<byte[]> keys, TicketingException error, long begunAt) {
        if (listener == null) {
            return;
        }
        Duration waited = since(begunAt);
        if (error == null) {
            report(to -> to.acquired(Keys.texts(keys), waited));
        } else {
            report(to -> to.acquireFailed(Keys.texts(keys), error, waited));
        }
    }

    /** Reports the end of a release that has begun. */
    void releasing(Grant grant, CompletableFuture<ReleaseOutcome> release) {
        if (listener != null) {
            release.whenComplete((outcome, failure) -> {
                Duration held = since(grant.receivedAt());
                TicketingException error = (TicketingException) failure;
                report(to -> to.released(Keys.texts(grant.keys()), outcome, error, held));
            });
        }
    }

    private void report(Consumer<BrokerListener> event) {
        thread.execute(() -> {
            try {
                event.accept(listener);
            } catch (Exception | Error thrown) {
                Thread current = Thread.currentThread();
                current.getUncaughtExceptionHandler().uncaughtException(current, thrown);
            }
        });
    }

    private static Duration since(long nanoTime) {
        return Duration.ofNanos(System.nanoTime() - nanoTime);
    }
}
