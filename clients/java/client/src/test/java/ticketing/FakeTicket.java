package ticketing;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** A ticket as a user writes it. Completing its future ends the lease. */
public record FakeTicket(List<String> keys, long token, CompletableFuture<Void> leaseEnd) implements LockTicket {
    public FakeTicket(List<String> keys, long token) {
        this(keys, token, new CompletableFuture<>());
    }

    @Override
    public Duration remaining() {
        return leaseEnd.isDone() ? Duration.ZERO : Duration.ofSeconds(30);
    }

    @Override
    public ReleaseOutcome release() {
        return leaseEnd.cancel(false) ? ReleaseOutcome.RELEASED : ReleaseOutcome.NOT_HELD;
    }
}
