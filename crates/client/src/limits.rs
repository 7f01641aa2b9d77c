//! Limits and durations of the client. See "Settings" and "Time" in `clients/BEHAVIOUR.md`.

use std::time::Duration;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;

/// Default number of acquires that a broker may have pending.
pub const PENDING_COUNT_DEFAULT: usize = 1024;
/// Largest number of pending acquires that can be configured.
pub const PENDING_COUNT_MAX: usize = 16_384;
/// Maximum size of a URL or an environment variable. Valid values fit even if every byte is
/// percent-encoded.
pub(crate) const SETTING_SIZE_BYTES_MAX: usize = 64 << 10;
/// Largest allowed value of [`hold_max`](crate::AcquireOptions::hold_max): 30 days.
pub const HOLD_MAX_LONGEST: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Largest allowed value of [`wait_max`](crate::AcquireOptions::wait_max): 7 days.
pub const WAIT_MAX_LONGEST: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// How many times a long hold is renewed per lease period.
pub(crate) const RENEWAL_COUNT_PER_LEASE: u32 = 3;
/// The renewal thread considers a renewal late once the time left drops to the lease divided by
/// this number.
pub(crate) const LATE_RENEWAL_LEASE_DIVISOR: u32 = 2;
/// How many times per lease period the renewal thread checks whether the program's runtime is
/// blocked, while a renewal is late.
pub(crate) const RUNTIME_CHECK_COUNT_PER_LEASE: u32 = 20;
/// Port to use when an address doesn't specify one.
pub(crate) const PORT_DEFAULT: u16 = 5225;
/// Timeout for a DNS lookup. It allows for a resolver that takes 5 s to fall back to its next name
/// server.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of a host name's IP addresses to try.
pub(crate) const ADDRESS_COUNT_MAX: usize = 16;
/// Delay before the host's next IP address is tried in parallel.
pub(crate) const CONNECT_STAGGER: Duration = Duration::from_millis(250);
/// Once a step of a connection attempt has taken this long, error messages may report that step
/// instead of the previous attempt's failure.
pub(crate) const STEP_SLOW: Duration = Duration::from_millis(250);
/// Timeout for a TCP connect to one IP address.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for the TLS and protocol handshakes together. See "Connection" in the client protocol.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// A close without a hello within this time suggests a proxy whose server is down, not a server
/// with TLS.
pub(crate) const PROMPT_CLOSE: Duration = Duration::from_secs(1);
/// Initial reconnect back-off, before jitter.
pub(crate) const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Maximum reconnect back-off, before jitter.
pub(crate) const BACKOFF_MAX: Duration = Duration::from_millis(3_200);
/// A session at least this long resets the back-off.
pub(crate) const GOOD_SESSION: Duration = Duration::from_secs(1);
/// Initial back-off before a call retries a failed attempt.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(10);
/// Maximum back-off before a call retries a failed attempt, except in background retries.
pub(crate) const PAUSE_MAX: Duration = Duration::from_millis(100);

/// How long an acquire with a wait of 0 keeps looking for a server that accepts it.
pub(crate) const SEARCH_WINDOW: Duration = Duration::from_secs(5);
/// How long to wait for an acquire's answer after its wait has run out at the server. Also the
/// timeout for the answer to a probe.
pub(crate) const ANSWER_GRACE: Duration = Duration::from_secs(5);
/// How often a long wait checks for a refused client token or an outage.
pub(crate) const TOKEN_CHECK_PERIOD: Duration = Duration::from_secs(5);
/// If a server hasn't refused an acquire within this time, we assume that it has queued it.
pub(crate) const TAKEN_AFTER: Duration = Duration::from_secs(2);
/// The broker warns when no server has queued a long wait's request for this long. Elections and
/// quick restarts take less time, so they cause no warning.
pub(crate) const WARNING_DELAY: Duration = Duration::from_secs(10);
/// Minimum time between a broker's log warnings about long waits that no server has queued.
pub(crate) const WARNING_PERIOD: Duration = Duration::from_secs(60);
/// Interval between the probes (no-op requests) that a quiet connection sends while an acquire is
/// waiting. Also the delay before a connection first checks on an unanswered request.
pub(crate) const PROBE_PERIOD: Duration = Duration::from_secs(1);
/// Minimum delay when one scan for overdue requests schedules the next. A new request or reply can
/// bring the next scan forward.
pub(crate) const SWEEP_PERIOD: Duration = Duration::from_millis(100);
/// Timeout across all attempts of a release, of a long hold's first renewal, or of a withdrawal
/// that no caller is waiting for. Background retries may follow: see `Job::end`.
pub(crate) const RELEASE_WINDOW: Duration = Duration::from_secs(5);
/// How long `Attempts` waits for an answer before it sends a request, such as a release, again.
pub(crate) const RELEASE_ATTEMPT: Duration = Duration::from_secs(2);
/// Maximum number of timed-out attempts that a release keeps, in case their answers arrive late.
pub(crate) const SILENT_ATTEMPT_COUNT_MAX: usize = 8;
/// Background retries stop this long after their release or withdrawal began. `Job::prolong`
/// restarts this period.
pub(crate) const BACKGROUND_RETRY_WINDOW: Duration = Duration::from_secs(600);
/// Pause before the background retries of a release or withdrawal begin, and after one of them is
/// refused or lost.
pub(crate) const BACKGROUND_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of releases and withdrawals that a broker retries in the background.
pub(crate) const BACKGROUND_RETRY_COUNT_MAX: usize = 16_384;
/// A connection is suspected of being dead if it receives nothing for this long after sending a
/// release, renewal, withdrawal or probe.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);
/// Extra time before a liveness check if other data has arrived since the unanswered request was
/// sent. The server was alive then, and the request may have to wait for slow disk syncs.
pub(crate) const SLOW_REPLY_GRACE: Duration = Duration::from_secs(3);
/// A connection that is suspected of being dead is closed unless it receives a byte in this time.
pub(crate) const SUSPICION: Duration = Duration::from_millis(500);
/// If a timer is late by more than this, we assume that the process was paused.
pub(crate) const TIMER_DELAY_MAX: Duration = Duration::from_millis(500);
/// If the wall clock gains more than this on the monotonic clock, we assume that the machine was
/// suspended.
pub(crate) const SUSPENSION_MIN: Duration = Duration::from_millis(50);
/// How often a task that waits for a lease to end checks whether the machine was suspended.
pub(crate) const SUSPENSION_PERIOD: Duration = Duration::from_secs(1);
/// Step by which a test's paused Tokio clock advances while the client waits for a real server.
pub(crate) const PACE_STEP: Duration = Duration::from_millis(10);
/// The granularity to which Tokio rounds timers up.
pub(crate) const TIMER_RESOLUTION: Duration = Duration::from_millis(1);
/// Timeout for shutting down a connection, and for each read and write of `ReleaseAtExit`.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Time that `close` waits for releases and withdrawals.
pub(crate) const CLOSE_WINDOW: Duration = Duration::from_secs(5);

/// Idle time before the first TCP keepalive probe.
pub(crate) const KEEPALIVE_IDLE: Duration = Duration::from_secs(10);
/// Time between keepalive probes.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// Once the output buffer holds this many bytes, further requests stay queued and count as unsent.
pub(crate) const OUTPUT_SIZE_BYTES_MAX: usize = 64 * 1024;
/// Size of the read buffer.
pub(crate) const INPUT_SIZE_BYTES: usize = 16 * 1024;
/// Maximum number of commands that a session takes from its channel in one batch.
pub(crate) const TAKE_COUNT_MAX: usize = 256;
/// Once a connection has this many unanswered requests, further ones stay queued. Probes are still
/// sent.
pub(crate) const UNANSWERED_COUNT_MAX: usize = 65_536;
/// Number of connections that a broker opens to a single (non-clustered) server.
pub(crate) const SINGLE_CONNECTION_COUNT: usize = 2;
/// The host name in the default client name is truncated to this size, so that the process id
/// always fits.
pub(crate) const HOST_NAME_SIZE_BYTES_MAX: usize = 64;

const _: () = {
    assert!(OUTPUT_SIZE_BYTES_MAX > REQUEST_SIZE_BYTES_MAX);
    // An acquire counts twice, because a queue position hint may be sent with it.
    assert!(UNANSWERED_COUNT_MAX > 2 * PENDING_COUNT_MAX + BACKGROUND_RETRY_COUNT_MAX);
    // A release has no retry timer at first. It starts one when the session reports that the answer
    // is late, which takes up to `PROBE_PERIOD + SWEEP_PERIOD`. The retry must be due after that.
    assert!(RELEASE_ATTEMPT.as_millis() > PROBE_PERIOD.as_millis() + SWEEP_PERIOD.as_millis());
};
