package ticketing;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.UnaryOperator;

/** A server process for the tests of the adapters. CONFORMANCE_SERVER names the program. */
public final class RealServer implements AutoCloseable {
    private static final String PROGRAM =
            System.getenv().getOrDefault("CONFORMANCE_SERVER", "../../../target/debug/ticketing-server");

    private final Path directory = Files.createTempDirectory("ticketing");
    private final Path admin = directory.resolve("admin.sock");
    private final List<Broker> brokers = new CopyOnWriteArrayList<>();
    private final Process process;
    private final String address;

    private RealServer(String... flags) throws IOException {
        process = command(flags).start();
        String line = process.inputReader().readLine();
        if (line == null) {
            throw new IOException(PROGRAM + " did not start");
        }
        address = line.split("listening on ")[1].split(" ")[0];
    }

    public static RealServer withDefaults() throws IOException {
        return new RealServer("--listen=127.0.0.1:0", "--log=error");
    }

    public static RealServer withLongHolds() throws IOException {
        return new RealServer("--listen=127.0.0.1:0", "--log=error", "--long-holds=true");
    }

    public String address() {
        return address;
    }

    /** A connected broker, which is closed with the server. */
    public Broker broker() {
        return broker(options -> options);
    }

    /** The same with other options. */
    public Broker broker(UnaryOperator<BrokerOptions> change) {
        Broker broker = Broker.connect(change.apply(BrokerOptions.single(address)));
        brokers.add(broker);
        broker.awaitReady(Duration.ofSeconds(30));
        return broker;
    }

    /** Takes a key from its holder, as an operator does. */
    public void release(String key, long token) throws IOException, InterruptedException {
        if (command("release", key, "--token", Long.toUnsignedString(token)).start().waitFor() != 0) {
            throw new IOException("the server did not release " + key);
        }
    }

    /** Begins a drain, without waiting for it to finish. */
    public void drain() throws IOException {
        Process drain = command("drain").redirectErrorStream(true).start();
        String line = drain.inputReader().readLine();
        drain.destroyForcibly().onExit().join();

        if (line == null || !line.startsWith("draining")) {
            throw new IOException("the drain did not begin: " + line);
        }
    }

    @Override
    public void close() throws IOException {
        brokers.forEach(Broker::close);
        process.destroyForcibly().onExit().join();
        try (var files = Files.list(directory)) {
            for (Path file : files.toList()) {
                Files.delete(file);
            }
        }
        Files.delete(directory);
    }

    private ProcessBuilder command(String... arguments) {
        ProcessBuilder builder = new ProcessBuilder(PROGRAM).redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.command().addAll(List.of(arguments));
        builder.environment().keySet().removeIf(name -> name.startsWith("TICKETING_"));
        builder.environment().put("TICKETING_ADMIN_SOCKET", admin.toString());
        return builder;
    }
}
