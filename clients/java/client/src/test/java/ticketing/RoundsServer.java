package ticketing;

import java.io.IOException;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import ticketing.ScriptedServer.Received;

/** A server from which only a long wait gets its lock: it answers with a timeout, then as busy, and then grants. */
public final class RoundsServer implements AutoCloseable {
    private final Consumer<Received> friendly = ScriptedServer.friendly();
    private final Queue<Character> refusals = new ConcurrentLinkedQueue<>(List.of('T', 'B'));
    private final ScriptedServer server = ScriptedServer.single(this::answer);
    private final Broker broker = Broker.connect(BrokerOptions.single(server.address()));

    public RoundsServer() throws Exception {}

    /** It is closed with the server. */
    public Broker broker() {
        return broker;
    }

    /** Whether both later rounds came with a note. */
    public boolean keptThePlace() {
        return server.notes.size() >= 2;
    }

    @Override
    public void close() throws IOException {
        broker.close();
        server.close();
    }

    private void answer(Received request) {
        Character refusal = request.op() == 'A' ? refusals.poll() : null;
        if (refusal == null) {
            friendly.accept(request);
        } else {
            request.peer().reply(refusal, request.requestId());
        }
    }
}
