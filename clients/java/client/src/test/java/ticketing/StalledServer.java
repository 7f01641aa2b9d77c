package ticketing;

import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import ticketing.ScriptedServer.Received;

/** A server whose disk is frozen: it carries out a release without an answer, so the repeated one finds no lock. */
public final class StalledServer implements AutoCloseable {
    private final Consumer<Received> friendly = ScriptedServer.friendly();
    private final Set<Long> released = ConcurrentHashMap.newKeySet();
    private final ScriptedServer server = ScriptedServer.single(this::answer);
    private final Broker broker = Broker.connect(BrokerOptions.single(server.address()));

    public StalledServer() throws Exception {}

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
        boolean isRelease = request.op() == 'R' && server.requests.stream().noneMatch(request::withdraws)
                && !request.withdraws(request);
        if (!isRelease) {
            friendly.accept(request);
        } else if (!released.add(request.token())) {
            request.peer().reply('N', request.requestId());
        }
    }
}
