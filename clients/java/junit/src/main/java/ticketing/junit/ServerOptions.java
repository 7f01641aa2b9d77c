package ticketing.junit;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/** The settings of a {@link TestServer}. Immutable: each {@code with} method returns a changed copy. */
public final class ServerOptions {
    private final String program;
    private final int nodeCount;
    private final boolean tls;
    private final boolean longHolds;

    private ServerOptions(String program, int nodeCount, boolean tls, boolean longHolds) {
        this.program = program;
        this.nodeCount = nodeCount;
        this.tls = tls;
        this.longHolds = longHolds;
    }

    /**
     * The default options: a single server without TLS or long holds, using {@code ticketing-server} from the
     * {@code PATH}.
     *
     * @return the options
     */
    public static ServerOptions defaults() {
        return new ServerOptions("ticketing-server", 1, false, false);
    }

    /**
     * Runs the given executable instead of searching the {@code PATH}.
     *
     * @param path the path of the {@code ticketing-server} executable
     * @return a copy of these options with the new setting
     */
    public ServerOptions withProgram(Path path) {
        String absolute = Objects.requireNonNull(path, "path").toAbsolutePath().toString();
        return new ServerOptions(absolute, nodeCount, tls, longHolds);
    }

    /**
     * Sets the number of nodes.
     *
     * @param count 1 for a single server, 3 or 5 for a cluster
     * @return a copy of these options with the new setting
     * @throws IllegalArgumentException for any other number
     */
    public ServerOptions withNodes(int count) {
        if (count != 1 && count != 3 && count != 5) {
            throw new IllegalArgumentException(
                    count + " nodes: expected 1 for a single server, or 3 or 5 for a cluster");
        }
        return new ServerOptions(program, count, tls, longHolds);
    }

    /**
     * Makes the server use TLS, with a temporary CA that {@link TestServer#url()} tells clients to trust.
     *
     * @return a copy of these options with the new setting
     */
    public ServerOptions withTls() {
        return new ServerOptions(program, nodeCount, true, longHolds);
    }

    /**
     * Makes the server allow long holds.
     *
     * @return a copy of these options with the new setting
     */
    public ServerOptions withLongHolds() {
        return new ServerOptions(program, nodeCount, tls, true);
    }

    List<String> command() {
        List<String> command = new ArrayList<>(List.of(program, "dev", "--stop-with-input"));
        if (nodeCount > 1) {
            command.addAll(List.of("--nodes", Integer.toString(nodeCount)));
        }
        if (tls) {
            command.add("--tls");
        }
        if (longHolds) {
            command.add("--long-holds");
        }
        return command;
    }
}
