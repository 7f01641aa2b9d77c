package ticketing;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** A scripted server. It performs the handshake and passes every request to the test. */
final class ScriptedServer implements AutoCloseable {
    final List<Peer> peers = new CopyOnWriteArrayList<>();
    /** Leaves out probes, because a client may send one whenever an acquire has waited for a second. */
    final List<Received> requests = new CopyOnWriteArrayList<>();

    /** These are no {@link #requests}, and the server answers them itself. */
    final List<Received> notes = new CopyOnWriteArrayList<>();

    /** The frames with the client's name, which are no {@link #requests} either. */
    final List<Received> names = new CopyOnWriteArrayList<>();

    volatile boolean answersNames = true;
    volatile boolean answersNotes = true;

    private final ServerSocket listener;
    private final int slot;
    private final byte[] fingerprint;
    private volatile Consumer<Received> onRequest;

    /** A connected client. */
    record Peer(Socket socket, byte[] nonce) {
        void reply(char op, long requestId, byte... rest) {
            ByteBuffer frame = ByteBuffer.allocate(11 + rest.length);
            frame.put((byte) op).putShort((short) (8 + rest.length)).putLong(requestId).put(rest);
            write(frame.array());
        }

        void announce(int leader) {
            write(new byte[] {'L', 0, 1, (byte) leader});
        }

        void write(byte[] frame) {
            try {
                socket.getOutputStream().write(frame);
            } catch (IOException gone) {
                // The client has closed the connection.
            }
        }

        void grant(Received request, long token) {
            reply(request.op, request.requestId, ByteBuffer.allocate(8).putLong(token).array());
        }

        void cut() {
            try {
                socket.close();
            } catch (IOException ignored) {
                // The socket is closed anyway.
            }
        }
    }

    /** A request frame. Only {@code R} and {@code G} have a token. */
    record Received(Peer peer, char op, long requestId, long token, byte[] body) {
        String name() {
            return new String(body, 17, body.length - 17, StandardCharsets.UTF_8);
        }

        boolean withdraws(Received acquire) {
            String key = "\0" + HexFormat.of().formatHex(acquire.peer.nonce);
            return op == 'R'
                    && token == acquire.requestId
                    && key.equals(new String(body, 16, body.length - 16, StandardCharsets.US_ASCII));
        }
    }

    ScriptedServer(ServerSocket listener, int slot, byte[] fingerprint, Consumer<Received> onRequest) {
        this.listener = listener;
        this.slot = slot;
        this.fingerprint = fingerprint;
        this.onRequest = onRequest;
        Thread acceptor = new Thread(this::accept);
        acceptor.setDaemon(true);
        acceptor.start();
    }

    static ScriptedServer single(Consumer<Received> onRequest) throws Exception {
        return new ScriptedServer(socket(0), 255, singleFingerprint(), onRequest);
    }

    static ServerSocket socket(int port) throws IOException {
        return new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
    }

    static byte[] singleFingerprint() throws Exception {
        return MessageDigest.getInstance("SHA-256").digest("ticketing/single/v3".getBytes(StandardCharsets.US_ASCII));
    }

    /** Grants every acquire with the next token, and confirms every release. */
    static Consumer<Received> friendly() {
        java.util.concurrent.atomic.AtomicLong next = new java.util.concurrent.atomic.AtomicLong();
        return request -> {
            if (request.op() == 'A' || request.op() == 'S') {
                request.peer().grant(request, next.incrementAndGet());
            } else {
                request.peer().reply(request.op(), request.requestId());
            }
        };
    }

    /** Answers no acquire, and confirms every release and withdrawal. */
    static Consumer<Received> occupied() {
        return request -> {
            if (request.op() == 'R' || request.op() == 'G') {
                request.peer().reply(request.op(), request.requestId());
            }
        };
    }

    static void until(BooleanSupplier condition, String what) {
        long end = System.nanoTime() + 5_000_000_000L;
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() > end) {
                throw new AssertionError("never happened: " + what);
            }
            LockSupport.parkNanos(1_000_000);
        }
    }

    void script(Consumer<Received> script) {
        onRequest = script;
    }

    int port() {
        return listener.getLocalPort();
    }

    String address() {
        return "127.0.0.1:" + port();
    }

    @Override
    public void close() throws IOException {
        listener.close();
        peers.forEach(Peer::cut);
    }

    private void accept() {
        try {
            while (true) {
                byte[] nonce = new byte[16];
                new SecureRandom().nextBytes(nonce);
                Peer peer = new Peer(listener.accept(), nonce);
                peers.add(peer);
                Thread server = new Thread(() -> serve(peer));
                server.setDaemon(true);
                server.start();
            }
        } catch (IOException closed) {
            // The test is over.
        }
    }

    private void serve(Peer peer) {
        try (Socket socket = peer.socket()) {
            DataInputStream in = new DataInputStream(socket.getInputStream());
            byte mode = (byte) (slot == 255 ? 0 : 1);
            ByteBuffer hello = ByteBuffer.allocate(28).put("TCKCLI3\0".getBytes(StandardCharsets.US_ASCII));
            hello.putShort((short) 3).put(mode).put((byte) slot).put(peer.nonce());
            socket.getOutputStream().write(hello.array());
            byte[] proof = new byte[32];
            in.readFully(proof);
            boolean accepted = Arrays.equals(proof, proof(mode, peer.nonce()));
            socket.getOutputStream().write(accepted ? 1 : 0);
            while (accepted) {
                char op = (char) in.readUnsignedByte();
                byte[] body = new byte[in.readUnsignedShort()];
                in.readFully(body);
                ByteBuffer fields = ByteBuffer.wrap(body);
                long requestId = fields.getLong();
                long token = op == 'R' || op == 'G' ? fields.getLong() : 0;
                Received request = new Received(peer, op, requestId, token, body);
                if (op == 'R' && body[16] == '\n') {
                    if (answersNames) {
                        peer.reply('E', requestId, (byte) 1);
                    }
                    names.add(request);
                    continue;
                }
                if (op == 'R' && body[16] == ' ') {
                    notes.add(request);
                    if (answersNotes) {
                        peer.reply('E', requestId, (byte) 1);
                    }
                    continue;
                }
                // A test that has seen the request may set another script, which is for later ones.
                Consumer<Received> script = onRequest;
                if (!request.withdraws(request)) {
                    requests.add(request);
                }
                script.accept(request);
            }
        } catch (Exception ended) {
            // The client or the test has closed the connection.
        }
    }

    private byte[] proof(byte mode, byte[] nonce) throws Exception {
        ByteBuffer message = ByteBuffer.allocate(68).put("TCK/CLIENT/AUTH3".getBytes(StandardCharsets.US_ASCII));
        message.putShort((short) 3).put(mode).put(fingerprint).put((byte) slot).put(nonce);
        Mac mac = Mac.getInstance("HmacSHA256");
        // SecretKeySpec refuses an empty key. HMAC pads keys with zeros, so a zero byte gives the same result.
        mac.init(new SecretKeySpec(new byte[1], "HmacSHA256"));
        return mac.doFinal(message.array());
    }
}
