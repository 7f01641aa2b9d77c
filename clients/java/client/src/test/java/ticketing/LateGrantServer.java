package ticketing;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import ticketing.ScriptedServer.Received;

/** A server that loses a long hold after its first renewal, and grants further keys only once its lease is over. */
public final class LateGrantServer implements AutoCloseable {
    public static final Duration LEASE = Duration.ofSeconds(1);

    private final Consumer<Received> friendly = ScriptedServer.friendly();
    private final AtomicBoolean renewed = new AtomicBoolean();
    private final ScriptedServer server = ScriptedServer.single(this::answer);
    private final Broker broker = Broker.connect(BrokerOptions.single(server.address()));

    public LateGrantServer() throws Exception {}

    /** It is closed with the server. */
    public Broker broker() {
        return broker;
    }

    @Override
    public void close() throws IOException {
        broker.close();
        server.close();
    }

    private void answer(Received request) {
        if (request.op() == 'G' && renewed.getAndSet(true)) {
            request.peer().reply('N', request.requestId());
        } else if (request.op() == 'A' && renewed.get()) {
            CompletableFuture.delayedExecutor(LEASE.toMillis(), TimeUnit.MILLISECONDS, Runnable::run)
                    .execute(() -> friendly.accept(request));
        } else {
            friendly.accept(request);
        }
    }
}
