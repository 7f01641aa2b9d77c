package ticketing;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Opens TCP connections to one endpoint. Only one thread may dial, and interrupting it aborts the attempt. */
final class Dialer {
    /** The result of connecting to one address. {@code failure} is {@code null} if the socket is connected. */
    private record Outcome(Socket socket, IOException failure) {}

    private final Endpoint endpoint;
    private final Callable<InetAddress[]> resolver;
    private final Duration lookUpLimit;

    /** The DNS lookup whose result hasn't been used yet. A lookup that times out is kept for the next attempt. */
    private volatile FutureTask<InetAddress[]> lookUp;

    Dialer(Endpoint endpoint) {
        this(endpoint, () -> InetAddress.getAllByName(endpoint.host()), Limits.LOOK_UP);
    }

    Dialer(Endpoint endpoint, Callable<InetAddress[]> resolver, Duration lookUpLimit) {
        this.endpoint = endpoint;
        this.resolver = resolver;
        this.lookUpLimit = lookUpLimit;
    }

    /** Whether a DNS lookup is in progress. Safe to call from any thread. */
    boolean looksUp() {
        FutureTask<InetAddress[]> current = lookUp;
        return current != null && !current.isDone() && !endpoint.isNumeric();
    }

    /** Tries the host's addresses with staggered starts, and returns the first socket that connects. */
    Socket dial() throws IOException, InterruptedException {
        InetAddress[] addresses = lookUp();
        int count = Math.min(addresses.length, Limits.ADDRESS_COUNT_MAX);

        BlockingQueue<Outcome> outcomes = new LinkedBlockingQueue<>();
        List<Socket> unused = new ArrayList<>();
        try {
            for (int failureCount = 0;;) {
                if (unused.size() < count) {
                    InetSocketAddress address = new InetSocketAddress(addresses[unused.size()], endpoint.port());
                    Socket socket = new Socket();
                    unused.add(socket);
                    Threads.daemon(() -> outcomes.add(connect(socket, address)), "ticketing-connect").start();
                }

                Outcome outcome = outcomes.poll(Limits.ADDRESS_DELAY.toNanos(), TimeUnit.NANOSECONDS);
                if (outcome != null && outcome.failure() == null) {
                    unused.remove(outcome.socket());
                    return outcome.socket();
                }
                if (outcome != null && ++failureCount == count) {
                    throw outcome.failure();
                }
            }
        } finally {
            unused.forEach(Link::closeQuietly);
        }
    }

    /** Resolves the host on a separate thread, because a DNS lookup can't be interrupted when the broker closes. */
    private InetAddress[] lookUp() throws IOException, InterruptedException {
        if (lookUp == null) {
            FutureTask<InetAddress[]> next = new FutureTask<>(resolver);
            Threads.daemon(next, "ticketing-look-up").start();
            lookUp = next;
        }

        try {
            InetAddress[] addresses = lookUp.get(lookUpLimit.toNanos(), TimeUnit.NANOSECONDS);
            lookUp = null;
            return addresses;
        } catch (ExecutionException failed) {
            lookUp = null;
            throw new ConnectionFault("the lookup of the name failed: " + failed.getCause().getMessage()
                    + "; check the address and the name servers");
        } catch (TimeoutException late) {
            throw new ConnectionFault("the lookup of the name took more than " + lookUpLimit.toSeconds()
                    + " s; check the name servers");
        }
    }

    private static Outcome connect(Socket socket, InetSocketAddress address) {
        try {
            Link.configure(socket);
            socket.connect(address, (int) Limits.CONNECT.toMillis());
            return new Outcome(socket, null);
        } catch (IOException failure) {
            return new Outcome(socket, failure);
        } catch (RuntimeException | Error unexpected) {
            return new Outcome(socket, new IOException(unexpected));
        }
    }
}
