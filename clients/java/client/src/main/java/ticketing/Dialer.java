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

/** Opens the TCP connections to one endpoint, for one thread. An interrupt ends each step at once. */
final class Dialer {
    /** The end of an attempt. The failure is {@code null} if the socket is connected. */
    private record Outcome(Socket socket, IOException failure) {}

    private final Endpoint endpoint;
    private final Callable<InetAddress[]> resolver;
    private final Duration lookUpLimit;

    /** The look-up whose result has not been taken. One that is too slow serves the next attempt. */
    private volatile FutureTask<InetAddress[]> lookUp;

    Dialer(Endpoint endpoint) {
        this(endpoint, () -> InetAddress.getAllByName(endpoint.host()), Limits.LOOK_UP);
    }

    Dialer(Endpoint endpoint, Callable<InetAddress[]> resolver, Duration lookUpLimit) {
        this.endpoint = endpoint;
        this.resolver = resolver;
        this.lookUpLimit = lookUpLimit;
    }

    /** Whether the look-up of a name is under way. Any thread may ask. */
    boolean looksUp() {
        FutureTask<InetAddress[]> current = lookUp;
        return current != null && !current.isDone() && !endpoint.isNumeric();
    }

    /** Returns a socket to the address of the host that accepts first. */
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

    /** A look-up cannot be interrupted, so it has a thread that closing does not wait for. */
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
