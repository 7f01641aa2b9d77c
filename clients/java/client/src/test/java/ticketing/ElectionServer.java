package ticketing;

import java.io.IOException;
import java.util.function.Consumer;
import ticketing.ScriptedServer.Received;

/** A server that grants everything, except while the test makes it answer like a node that has no leader. */
public final class ElectionServer implements AutoCloseable {
    private static final byte NO_LEADER = 4;

    private final Consumer<Received> friendly = ScriptedServer.friendly();
    private final ScriptedServer server = ScriptedServer.single(this::answer);
    private final Broker broker = Broker.connect(BrokerOptions.single(server.address()));

    private volatile boolean isLeaderless;

    public ElectionServer() throws Exception {}

    /** The broker is closed with the server. */
    public Broker broker() {
        return broker;
    }

    public void loseLeader() {
        isLeaderless = true;
    }

    public void electLeader() {
        isLeaderless = false;
    }

    @Override
    public void close() throws IOException {
        electLeader();
        broker.close();
        server.close();
    }

    private void answer(Received request) {
        if (isLeaderless) {
            request.peer().reply('E', request.requestId(), NO_LEADER);
        } else {
            friendly.accept(request);
        }
    }
}
