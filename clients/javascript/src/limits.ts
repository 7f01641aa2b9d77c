// Limits and durations of the client. BEHAVIOUR.md, "Settings" and "Time".

// generated: limits
/** Shortest key, in bytes of UTF-8. */
export const KEY_SIZE_BYTES_MIN = 1;
/** Longest key, in bytes of UTF-8. */
export const KEY_SIZE_BYTES_MAX = 128;
/** Fewest keys of a set. */
export const SET_KEY_COUNT_MIN = 2;
/** Most keys of a set. */
export const SET_KEY_COUNT_MAX = 16;
/** Longest wait. 0 is one immediate try. */
export const WAIT_SECONDS_MAX = 255;
/** Shortest lease. */
export const LEASE_SECONDS_MIN = 1;
/** Longest lease. */
export const LEASE_SECONDS_MAX = 250;
/** Shortest client token. */
export const TOKEN_SIZE_BYTES_MIN = 16;
/** Longest client token. */
export const TOKEN_SIZE_BYTES_MAX = 4096;
/** A cluster's fingerprint. */
export const FINGERPRINT_SIZE_BYTES = 32;
// end

/** Longest client name, in bytes of UTF-8. */
export const CLIENT_NAME_SIZE_BYTES_MAX = 96;
/** Leaves room for the process id and the program in the default client name. */
export const HOST_NAME_SIZE_BYTES_MAX = 64;

/** Default number of acquires that a broker may have pending. */
export const PENDING_COUNT_DEFAULT = 1024;
export const PENDING_COUNT_MAX = 16_384;
/** Longest time beyond its own wait for which an adapter's call waits for its turn under that limit. */
export const TURN_MS_MAX = 10_000;

/** The port of an address that has none. */
export const PORT_DEFAULT = 5225;
export const PORT_MAX = 65_535;
export const TOKEN_FILE_SIZE_BYTES_MAX = 256 * 2 ** 10;
export const CA_FILE_SIZE_BYTES_MAX = 4 * 2 ** 20;
/** Longest URL or variable. A valid one with every byte escaped is shorter. */
export const SETTING_SIZE_BYTES_MAX = 64 * 2 ** 10;

/** Time to look up a name. The resolver asks the next name server only after 5 s. */
export const LOOKUP_MS = 30_000;
/** Most addresses of a name that are tried. */
export const ADDRESS_COUNT_MAX = 16;
/** Time after which the next address of a name is tried too. */
export const NEXT_ADDRESS_MS = 250;
/** Time to connect to one address. */
export const CONNECT_MS = 5_000;
/** Time for TLS and the protocol's handshake together. */
export const HANDSHAKE_MS = 10_000;
export const BACKOFF_MS_MIN = 100;
export const BACKOFF_MS_MAX = 3_200;
/** A session at least this long resets the back-off. */
export const LONG_SESSION_MS = 1_000;
/** Time to wait for the answer to a probe, and to an acquire beyond the wait that was sent. */
export const ANSWER_GRACE_MS = 5_000;
/** Time after which a waiting acquire needs a new proof that it is not granted yet. */
export const PROBE_MS = 1_000;
/** Time for an acquire with wait 0 to find a server that accepts it. */
export const IMMEDIATE_MS = 5_000;
/** Time until a release is reported as unconfirmed, and for which closing waits for it or for a withdrawal. */
export const RELEASE_WINDOW_MS = 5_000;
/** Time to wait for an answer before the release is sent again. */
export const RELEASE_ATTEMPT_MS = 2_000;
/** Time for which a release or a withdrawal is retried in all, if it was not confirmed in time. */
export const BACKGROUND_RETRY_MS = 600_000;
/** Pause between its further attempts. */
export const BACKGROUND_RETRY_PAUSE_MS = 1_000;
/** Most of them for each broker. Further locks end with their leases. */
export const BACKGROUND_RETRY_COUNT_MAX = 16_384;
/** Time without a byte after a release, a withdrawal or a probe, from which the connection is suspected. */
export const SILENCE_MS = 2_000;
/** Time in which a suspected connection has to receive a byte. */
export const SUSPICION_MS = 500;
/** A larger lead of the wall clock over the monotonic one counts as a suspension of the machine. */
export const SUSPENSION_MS_MIN = 50;
/** Time after which the notice of a lease's end looks for a suspension again. */
export const LEASE_CHECK_MS = 500;
/** Largest bound of a long wait: 7 days. */
export const LONG_WAIT_SECONDS_MAX = 7 * 24 * 3600;
/** Time after which a long wait checks again whether its token is refused. */
export const TOKEN_CHECK_MS = 5_000;
/** A request that stays unanswered for this long counts as taken into a server's queue. */
export const TAKEN_MS_MIN = 2_000;
/** Time after which a long wait that no server takes causes a warning. */
export const UNTAKEN_WARNING_MS = 10_000;
/** Least time between two such warnings of a broker. */
export const WARNING_PAUSE_MS = 60_000;
/** Largest bound of a long hold: 30 days. */
export const HOLD_SECONDS_MAX = 30 * 24 * 3600;
/** How often a long hold renews its lease within the length of one. */
export const RENEWALS_PER_LEASE_COUNT = 3;
/** A renewal that is late by more than this part of the lease shows that the work blocks the event loop. */
export const LATE_RENEWAL_LEASE_FRACTION = 0.1;
/** Time that its answer then gets before the work goes on. */
export const LATE_RENEWAL_ANSWER_MS = 250;
export const RETRY_PAUSE_MS_MIN = 10;
export const RETRY_PAUSE_MS_MAX = 100;
/** Idle time before the first TCP keepalive probe. */
export const KEEPALIVE_MS = 10_000;
/** Bytes that the socket may buffer. Further requests stay queued, and so unsent. */
export const WRITE_BUFFER_SIZE_BYTES = 65_536;

/** If the program runs on for longer after a call, the call's wait may be over. Its write then waits for the event loop. */
export const EARLY_WRITE_MS = 10;

/** Timers would take a fifth of a call's processor time, and most calls end soon. So theirs start up to this much later. */
export const TIMER_DEFER_MS = 100;
