package ticketing.junit;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import ticketing.Broker;
import ticketing.BrokerOptions;

/**
 * Runs a real server or cluster for a test, using {@code ticketing-server dev} on free loopback ports. It works with
 * any test framework. The server stops when you close it or when the JVM exits. Thread-safe.
 */
public final class TestServer implements AutoCloseable {
    private static final Duration START_TIME_MAX = Duration.ofSeconds(30);

    private final ServerProcess process;
    private final String url;

    // Guarded by this.
    private final List<Broker> brokers = new ArrayList<>();
    private boolean closed;

    private TestServer(ServerOptions options) {
        process = new ServerProcess(options.command());
        url = process.awaitUrl(START_TIME_MAX);
    }

    /**
     * Starts a single server from the {@code PATH}, and waits until it grants locks.
     *
     * @return the server
     * @throws IllegalStateException if the program is missing, fails or is not ready within 30 s
     */
    public static TestServer start() {
        return start(ServerOptions.defaults());
    }

    /**
     * Starts a server or a cluster, and waits until it grants locks.
     *
     * @param options the settings
     * @return the server
     * @throws IllegalStateException if the program is missing, fails or is not ready within 30 s
     */
    public static TestServer start(ServerOptions options) {
        return new TestServer(Objects.requireNonNull(options, "options"));
    }

    /**
     * The server's URL. Pass it to {@link BrokerOptions#fromUrl}, or to another process as {@code TICKETING_URL}.
     *
     * @return the URL, which may contain a client token
     */
    public String url() {
        return url;
    }

    /**
     * Creates a broker for this server. Closing the server also closes the broker.
     *
     * @return a new broker
     */
    public Broker broker() {
        return broker(options -> options);
    }

    /**
     * Creates a broker for this server with custom options. Closing the server also closes the broker.
     *
     * @param configure receives the options read from {@link #url()}, and returns the options to use
     * @return a new broker
     * @throws IllegalStateException if the server is closed
     */
    public synchronized Broker broker(UnaryOperator<BrokerOptions> configure) {
        if (closed) {
            throw new IllegalStateException("the test server is closed; start a new one");
        }
        Broker broker = Broker.connect(configure.apply(BrokerOptions.fromUrl(url)));
        brokers.add(broker);
        return broker;
    }

    /** Closes the brokers, stops the server and waits for it to exit. You can call this more than once. */
    @Override
    public synchronized void close() {
        closed = true;
        try {
            brokers.forEach(Broker::close);
        } finally {
            process.stop();
        }
    }
}
