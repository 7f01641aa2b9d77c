package ticketing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Name look-ups, the addresses of a name, and servers that do not speak. */
@Timeout(60)
class DialerTest {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();

    private static Dialer dialer(ServerSocket server, InetAddress... addresses) {
        return new Dialer(new Endpoint("locks.test", server.getLocalPort()), () -> addresses, Limits.LOOK_UP);
    }

    /** Fills the backlog of a listener, after which the system drops packets for it. */
    private static void fill(ServerSocket listener, List<Socket> fillers) {
        assertThrows(SocketTimeoutException.class, () -> {
            while (fillers.size() < 10) {
                Socket filler = new Socket();
                fillers.add(filler);
                filler.connect(listener.getLocalSocketAddress(), 200);
            }
        });
    }

    @Test
    void anAddressThatDropsPacketsDoesNotHoldUpTheNext() throws Exception {
        InetAddress dropping = InetAddress.getByName("127.0.0.2");
        List<Socket> fillers = new ArrayList<>();
        try (ServerSocket server = ScriptedServer.socket(0);
                ServerSocket full = new ServerSocket(server.getLocalPort(), 1, dropping)) {
            fill(full, fillers);
            long begin = System.nanoTime();
            try (Socket socket = dialer(server, dropping, LOOPBACK).dial()) {
                assertEquals(LOOPBACK, socket.getInetAddress());
                assertTrue(System.nanoTime() - begin < Limits.CONNECT.toNanos() / 2);
            }
        } finally {
            fillers.forEach(Link::closeQuietly);
        }
    }

    @Test
    void sixteenAddressesAreTried() throws Exception {
        try (ServerSocket server = ScriptedServer.socket(0)) {
            InetAddress[] addresses = new InetAddress[17];
            Arrays.fill(addresses, InetAddress.getByName("127.0.0.2"));
            addresses[16] = LOOPBACK;
            assertThrows(IOException.class, dialer(server, addresses)::dial);
            addresses[15] = LOOPBACK;
            dialer(server, addresses).dial().close();
        }
    }

    @Test
    void aSlowLookUpServesTheNextAttempt() throws Exception {
        try (ServerSocket server = ScriptedServer.socket(0)) {
            CompletableFuture<InetAddress[]> answer = new CompletableFuture<>();
            AtomicInteger count = new AtomicInteger();
            Dialer dialer = new Dialer(
                    new Endpoint("locks.test", server.getLocalPort()),
                    () -> {
                        count.incrementAndGet();
                        return answer.get();
                    },
                    Duration.ofMillis(20));
            assertThrows(ConnectionFault.class, dialer::dial);
            assertThrows(ConnectionFault.class, dialer::dial);
            assertTrue(dialer.looksUp());
            answer.complete(new InetAddress[] {LOOPBACK});
            ScriptedServer.until(() -> !dialer.looksUp(), "the end of the look-up");
            dialer.dial().close();
            assertEquals(1, count.get());
            assertFalse(dialer.looksUp());
        }
    }
}
