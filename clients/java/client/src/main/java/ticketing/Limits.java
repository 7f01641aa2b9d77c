package ticketing;

import java.time.Duration;

/** Limits and durations of the client. BEHAVIOUR.md, "Settings" and "Time". */
final class Limits {
    // generated: limits
    /** Shortest key, in bytes of UTF-8. */
    static final int KEY_SIZE_BYTES_MIN = 1;
    /** Longest key, in bytes of UTF-8. */
    static final int KEY_SIZE_BYTES_MAX = 128;
    /** Fewest keys of a set. */
    static final int SET_KEY_COUNT_MIN = 2;
    /** Most keys of a set. */
    static final int SET_KEY_COUNT_MAX = 16;
    /** Longest wait. 0 is one immediate try. */
    static final int WAIT_SECONDS_MAX = 255;
    /** Shortest lease. */
    static final int LEASE_SECONDS_MIN = 1;
    /** Longest lease. */
    static final int LEASE_SECONDS_MAX = 250;
    /** Shortest client token. */
    static final int TOKEN_SIZE_BYTES_MIN = 16;
    /** Longest client token. */
    static final int TOKEN_SIZE_BYTES_MAX = 4096;
    /** A cluster's fingerprint. */
    static final int FINGERPRINT_SIZE_BYTES = 32;
    // end

    /** Longest time of a long wait: 7 days. */
    static final int LONG_WAIT_SECONDS_MAX = 7 * 24 * 60 * 60;

    /** Longest hold: 30 days. */
    static final int HOLD_SECONDS_MAX = 30 * 24 * 60 * 60;

    /** A long hold restarts its lease so often within the length of one. */
    static final int RESTARTS_PER_LEASE = 3;

    /** Default number of acquires that a broker may have pending. */
    static final int PENDING_COUNT_DEFAULT = 1024;

    static final int PENDING_COUNT_MAX = 16_384;

    /** Releases and withdrawals of a broker that go on after their time. */
    static final int UNWANTED_COUNT_MAX = 16_384;

    /** Longest client name, in bytes of UTF-8. */
    static final int CLIENT_NAME_SIZE_BYTES_MAX = 96;

    /** Longest host in the default client name, so that the process id always fits. */
    static final int CLIENT_HOST_SIZE_BYTES_MAX = 64;

    /** The port of an address that has none. */
    static final int PORT_DEFAULT = 5225;

    static final int CA_FILE_SIZE_BYTES_MAX = 4 << 20;
    static final int TOKEN_FILE_SIZE_BYTES_MAX = 256 << 10;

    /** Longest URL or variable. A valid one with every byte escaped is shorter. */
    static final int SETTING_SIZE_BYTES_MAX = 64 << 10;

    /** Time to look up a name. A resolver asks its next name server only after 5 s. */
    static final Duration LOOK_UP = Duration.ofSeconds(30);

    /** Addresses of one name that are tried. */
    static final int ADDRESS_COUNT_MAX = 16;

    /** Time after which the next address of a name is tried too. */
    static final Duration ADDRESS_DELAY = Duration.ofMillis(250);

    /** Time to connect to one address. */
    static final Duration CONNECT = Duration.ofSeconds(5);

    /** Time for TLS and the protocol's handshake together. */
    static final Duration HANDSHAKE = Duration.ofSeconds(10);

    /** A close without a hello within this time suggests a proxy whose server is down, not a server with TLS. */
    static final Duration PROMPT_CLOSE = Duration.ofSeconds(1);

    /** Time without traffic after which TCP tests a connection. */
    static final Duration KEEPALIVE_IDLE = Duration.ofSeconds(20);

    static final Duration KEEPALIVE_INTERVAL = Duration.ofSeconds(5);

    /** Tests without an answer after which a connection is lost. */
    static final int KEEPALIVE_COUNT = 3;

    /** Longest first pause between two attempts to connect. It doubles after each. */
    static final Duration BACK_OFF_MIN = Duration.ofMillis(100);

    static final Duration BACK_OFF_MAX = Duration.ofMillis(3_200);

    /** A session at least this long resets the back-off. */
    static final Duration LONG_SESSION = Duration.ofSeconds(1);

    /** Time to wait for the answer to a probe, and to an acquire beyond the wait that was sent. */
    static final Duration ANSWER_GRACE = Duration.ofSeconds(5);

    /** A long wait without a connection checks this often whether its token is refused. */
    static final Duration TOKEN_CHECK_PAUSE = Duration.ofSeconds(5);

    /** A server confirms no place in a queue, so a request counts as taken once it is unanswered for this long. */
    static final Duration TAKEN_AFTER = Duration.ofSeconds(2);

    /** A long wait that no server takes for this long causes a warning. */
    static final Duration WARNING_DELAY = Duration.ofSeconds(10);

    /** Least time between two warnings of a broker about long waits. */
    static final Duration WARNING_PAUSE = Duration.ofSeconds(60);

    /** Time for an acquire with wait 0 to find a server that accepts it. */
    static final Duration IMMEDIATE = Duration.ofSeconds(5);

    /** Time for all attempts of a release, from the call, and of a withdrawal that no caller waits for. */
    static final Duration RELEASE_WINDOW = Duration.ofSeconds(5);

    /** Time to wait for an answer before the release is sent again. */
    static final Duration RELEASE_ATTEMPT = Duration.ofSeconds(2);

    /** Time for which a release or a withdrawal goes on in the background. */
    static final Duration UNWANTED_WINDOW = Duration.ofSeconds(600);

    /** Pause between its attempts, once no caller waits for it. */
    static final Duration UNWANTED_PAUSE = Duration.ofSeconds(1);

    /** Time without a byte after a release, a withdrawal or a probe, after which a connection is suspected. */
    static final Duration SILENCE = Duration.ofSeconds(2);

    /**
     * Extra time before a liveness check if other data has arrived since the unanswered request was sent. The server
     * was alive then, and the request may have to wait for slow disk syncs.
     */
    static final Duration SLOW_REPLY_GRACE = Duration.ofSeconds(3);

    /** Time in which a suspected connection must receive a byte. */
    static final Duration SUSPICION = Duration.ofMillis(500);

    /** Time for which a blocked caller waits for the broker's threads after its call should have ended. */
    static final Duration CALLER_MARGIN = Duration.ofSeconds(1);

    /** A wall clock that gains more than this on the monotonic one shows a suspension. */
    static final Duration CLOCK_TOLERANCE = Duration.ofMillis(50);

    /** Longest time between two looks at the clocks while a program waits for the end of a lease. */
    static final Duration LEASE_CHECK_PAUSE = Duration.ofSeconds(1);

    /** Time for the callback executor to report the end of a lease, before another thread does. */
    static final Duration LEASE_END_GRACE = Duration.ofMillis(250);

    /** While an acquire waits, the client learns at least this often that it is not granted yet. */
    static final Duration PROBE_PAUSE = Duration.ofSeconds(1);

    static final Duration RETRY_PAUSE_MIN = Duration.ofMillis(10);
    static final Duration RETRY_PAUSE_MAX = Duration.ofMillis(100);

    /** Size at which a batch of requests is full. */
    static final int WRITE_BATCH_SIZE_BYTES = 65_536;

    /** Of so many places for pending calls, the adapters keep one free for their urgent calls. */
    static final int PENDING_COUNT_PER_URGENT_PLACE = 64;

    /** The JDK's default for the number of spare threads that the common {@code ForkJoinPool} may start. */
    static final int COMMON_POOL_SPARE_COUNT_DEFAULT = 256;

    /** The fraction of the common pool's spare threads that blocked calls may use. */
    static final double COMMON_POOL_SPARE_FRACTION = 0.75;

    private Limits() {}
}
