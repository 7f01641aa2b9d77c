package ticketing;

import java.io.IOException;

/** The connection to one address. Its thread reconnects until it is closed. */
final class Connection {
    /** Receives events. Called without a lock. */
    interface Listener {
        /** A hello names this slot. Called again, with {@code accepted}, at the end of the handshake. */
        void claim(Connection connection, int slot, boolean accepted) throws ConnectionFault;

        /** The connection is usable. */
        void connected(Connection connection);

        /** The connection is no longer usable, and its requests have ended. */
        void lost(Connection connection);

        /** An attempt to connect has failed, or the connection has ended. */
        void disconnected(Connection connection, String reason);

        /** The server accepted or refused the token. The refusal of a token that has been replaced doesn't count. */
        void verdict(boolean refusal);

        /** The server has answered {@code M}, {@code NoLeader} or {@code NotActive}. */
        void leaderless(Connection connection, Reply reply);

        /** The server has sent {@code L} with a slot, which may be its own, or with {@link Reply#NO_SLOT}. */
        void announced(Connection connection, int slot, boolean itself);

        /** The connection is about to be closed, because no byte has come since a request at that time. */
        void silent(Connection connection, long since);
    }

    private static final String STILL_CONNECTING =
            "the wait ended while the connection was still being made; wait longer";
    /** Until the first attempt has ended, a slow network can also explain a missing hello. */
    private static final String SILENT_SO_FAR = Reasons.SILENT
            + "; the wait ended while the connection was still being made, so wait longer if the server is far away";

    private final Endpoint endpoint;
    private final BrokerOptions options;
    private final Timers timers;
    private final WallClock wallClock;
    private final Listener listener;
    private final Dialer dialer;
    private final BackOff backOff = new BackOff();
    private final Thread thread;

    private volatile Link link;
    /** {@code null} unless the handshake is done. */
    private volatile Session session;

    private volatile String lastFailure;
    /** Whether the server sent a hello on the connection that failed last. */
    private volatile boolean wasGreeted;

    private volatile boolean closing;

    Connection(Endpoint endpoint, BrokerOptions options, Timers timers, WallClock wallClock, Listener listener) {
        this.endpoint = endpoint;
        this.options = options;
        this.timers = timers;
        this.wallClock = wallClock;
        this.listener = listener;
        this.dialer = new Dialer(endpoint);
        this.thread = Threads.daemon(this::run, "ticketing-" + endpoint + "-reader");
    }

    void start() {
        thread.start();
    }

    Endpoint endpoint() {
        return endpoint;
    }

    boolean usable() {
        Session current = session;
        return current != null && current.isOpen();
    }

    /** {@code null} unless the handshake is done. */
    Session session() {
        return session;
    }

    /** What the attempt to connect waits for, or {@code null} if that tells nothing. */
    String awaited() {
        if (dialer.looksUp()) {
            return "the name is still being looked up; if the lookup stays slow, check the name servers";
        }
        Link current = link;
        // A server that sent its hello last time doesn't expect TLS, so the last failure is the better explanation.
        if (current != null && current.awaitsPlainHello() && !wasGreeted) {
            return lastFailure == null ? SILENT_SO_FAR : Reasons.SILENT;
        }
        return lastFailure == null && session == null ? STILL_CONNECTING : null;
    }

    /** Why the connection is not usable. */
    String obstacle() {
        String awaited = awaited();
        String failure = lastFailure;
        if (failure == null || Reasons.SILENT.equals(awaited)) {
            return awaited != null ? awaited : STILL_CONNECTING;
        }
        return awaited == null ? failure : failure + "; now " + awaited;
    }

    /** Sends a request. If the connection is not usable, the request ends at once as unsent. */
    void submit(Request request) {
        Session current = session;
        if (current == null) {
            request.unsent();
        } else {
            current.submit(request);
        }
    }

    /** Shortens a pause between two attempts to connect. */
    void hurry() {
        backOff.hurry();
    }

    /** Ends the connection and its threads. */
    void close() {
        closing = true;
        Link current = link;
        if (current != null) {
            current.close();
        }
        thread.interrupt();
    }

    void awaitEnd(long deadline) {
        Threads.join(thread, deadline);
    }

    private void run() {
        try {
            for (serve(); !closing; serve()) {
                backOff.pause();
            }
        } catch (InterruptedException closed) {
            // The thread ends.
        }
    }

    /** Connects once and serves requests until the connection is lost. */
    private void serve() throws InterruptedException {
        link = null;
        try {
            serve(new Link(dialer.dial(), endpoint, options));
        } catch (Handshake.ProofRefused refusal) {
            boolean hasNewToken = options.replaceToken(link.token());
            if (hasNewToken) {
                backOff.reset();
            }
            listener.verdict(!hasNewToken);
            failed(hasNewToken ? Reasons.NEW_TOKEN : Reasons.refusal(options));
        } catch (IOException | RuntimeException | Error failure) {
            // The connection tries again after any failure.
            failed(closing ? "the broker is closed" : Reasons.of(failure, options));
        }
    }

    private void failed(String reason) {
        wasGreeted = link != null && link.isGreeted();
        lastFailure = reason;
        listener.disconnected(this, reason);
    }

    private void serve(Link next) throws IOException {
        link = next;
        try {
            if (!closing) {
                next.open(timers, slot -> listener.claim(this, slot, false));
                listener.verdict(false);
                serve(new Session(next, options.slotCount(), timers, wallClock, this, listener));
            }
        } finally {
            next.close();
        }
    }

    private void serve(Session next) throws IOException {
        long begin = System.nanoTime();
        listener.claim(this, link.slot(), true);
        String name = options.clientName();
        if (name != null) {
            // No other thread knows the session yet, so this is its first request.
            next.submit(new NameRequest(name));
        }
        session = next;
        try {
            listener.connected(this);
            next.run();
        } finally {
            try {
                next.end();
            } finally {
                session = null;
                listener.lost(this);
            }
            if (System.nanoTime() - begin >= Limits.LONG_SESSION.toNanos()) {
                backOff.reset();
            }
        }
    }
}
