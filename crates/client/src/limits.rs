//! Limits and durations of the client. BEHAVIOUR.md, "Settings" and "Time".

use std::time::Duration;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;

/// Default number of acquires that a broker may have pending.
pub const PENDING_COUNT_DEFAULT: usize = 1024;
/// Largest number of pending acquires that can be configured.
pub const PENDING_COUNT_MAX: usize = 16_384;
/// Longest URL or variable. A valid one with every byte escaped is shorter.
pub(crate) const SETTING_SIZE_BYTES_MAX: usize = 64 << 10;
/// Longest bound of a long hold: 30 days.
pub const HOLD_MAX_LONGEST: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Longest bound of a long wait: 7 days.
pub const WAIT_MAX_LONGEST: Duration = Duration::from_secs(7 * 24 * 60 * 60);

/// Renewals of a long hold within one lease.
pub(crate) const RENEWAL_COUNT_PER_LEASE: u32 = 3;
/// The stand-in takes a renewal for late once the lease divided by this is left.
pub(crate) const LATE_RENEWAL_LEASE_DIVISOR: u32 = 2;
/// Times within one lease that the stand-in then looks whether the runtime is blocked.
pub(crate) const RUNTIME_CHECK_COUNT_PER_LEASE: u32 = 20;
/// Port of an address that names none.
pub(crate) const PORT_DEFAULT: u16 = 5225;
/// Time to look up a name. A resolver asks its next name server after 5 s.
pub(crate) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);
/// Addresses of a name that are tried.
pub(crate) const ADDRESS_COUNT_MAX: usize = 16;
/// Time until the next address of a name is tried too.
pub(crate) const CONNECT_STAGGER: Duration = Duration::from_millis(250);
/// After this time, an error names the step of an attempt to connect, and not the failure before.
pub(crate) const STEP_SLOW: Duration = Duration::from_millis(250);
/// Time to connect to one address over TCP.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for TLS and the protocol's handshake together. Protocol, "Connection".
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// First pause before reconnecting.
pub(crate) const BACKOFF_MIN: Duration = Duration::from_millis(100);
/// Longest pause before reconnecting.
pub(crate) const BACKOFF_MAX: Duration = Duration::from_millis(3_200);
/// A session at least this long resets the back-off.
pub(crate) const GOOD_SESSION: Duration = Duration::from_secs(1);
/// First pause between two attempts of one call.
pub(crate) const PAUSE_MIN: Duration = Duration::from_millis(10);
/// Longest pause between two attempts of one call.
pub(crate) const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Time for an acquire with wait 0 to find a server that accepts it.
pub(crate) const SEARCH_WINDOW: Duration = Duration::from_secs(5);
/// Time to wait for an answer beyond the wait that was sent, and for the answer to a probe.
pub(crate) const ANSWER_GRACE: Duration = Duration::from_secs(5);
/// Time between two checks of a long wait for a refused token.
pub(crate) const TOKEN_CHECK_PERIOD: Duration = Duration::from_secs(5);
/// A server has queued a request that it has not refused within this time.
pub(crate) const TAKEN_AFTER: Duration = Duration::from_secs(2);
/// A long wait that no server has taken for this long causes a warning. Elections and quick
/// restarts are shorter.
pub(crate) const WARNING_DELAY: Duration = Duration::from_secs(10);
/// Least time between two such warnings in the log of a broker.
pub(crate) const WARNING_PERIOD: Duration = Duration::from_secs(60);
/// Time between two probes for the sake of the lease, and until a connection first looks at a
/// request without an answer.
pub(crate) const PROBE_PERIOD: Duration = Duration::from_secs(1);
/// Shortest time between two searches for overdue answers.
pub(crate) const SWEEP_PERIOD: Duration = Duration::from_millis(100);
/// Time for all attempts of a release, from the call, and of a withdrawal that no caller waits for.
pub(crate) const RELEASE_WINDOW: Duration = Duration::from_secs(5);
/// Time to wait for an answer before the release is sent again.
pub(crate) const RELEASE_ATTEMPT: Duration = Duration::from_secs(2);
/// Unanswered attempts of one release whose late answers still count.
pub(crate) const SILENT_ATTEMPT_COUNT_MAX: usize = 8;
/// Time for which an unconfirmed release or withdrawal goes on, from its beginning.
pub(crate) const BACKGROUND_RETRY_WINDOW: Duration = Duration::from_secs(600);
/// Pause between its attempts.
pub(crate) const BACKGROUND_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Unconfirmed releases and withdrawals that go on, per broker.
pub(crate) const BACKGROUND_RETRY_COUNT_MAX: usize = 16_384;
/// Time without a byte after a release, withdrawal or probe until the connection is suspected.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(2);
/// Time for a suspected connection to receive a byte.
pub(crate) const SUSPICION: Duration = Duration::from_millis(500);
/// A timer that is later than this shows that the process stood still.
pub(crate) const TIMER_DELAY_MAX: Duration = Duration::from_millis(500);
/// The wall clock must gain more than this on the monotonic one to show a suspension.
pub(crate) const SUSPENSION_MIN: Duration = Duration::from_millis(50);
/// Time between two looks for a suspension while a task waits for the end of a lease.
pub(crate) const SUSPENSION_PERIOD: Duration = Duration::from_secs(1);
/// Step by which a paused clock follows the real one while the client waits for a server.
pub(crate) const PACE_STEP: Duration = Duration::from_millis(10);
/// Tokio rounds a timer up to this.
pub(crate) const TIMER_RESOLUTION: Duration = Duration::from_millis(1);
/// Time to shut down a connection.
pub(crate) const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Time that `close` waits for releases and withdrawals.
pub(crate) const CLOSE_WINDOW: Duration = Duration::from_secs(5);

/// Idle time before the first TCP keepalive probe.
pub(crate) const KEEPALIVE_IDLE: Duration = Duration::from_secs(10);
/// Time between keepalive probes.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);

/// Encoded requests that may wait for the socket. Further requests stay queued, and so unsent.
pub(crate) const OUTPUT_SIZE_BYTES_MAX: usize = 64 * 1024;
/// Size of the read buffer.
pub(crate) const INPUT_SIZE_BYTES: usize = 16 * 1024;
/// Requests taken from the queue at once.
pub(crate) const TAKE_COUNT_MAX: usize = 256;
/// Unanswered requests per connection. Further requests stay queued.
pub(crate) const UNANSWERED_COUNT_MAX: usize = 65_536;
/// Connections to a single server.
pub(crate) const SINGLE_CONNECTION_COUNT: usize = 2;
/// The host's part of the default name is cut to this size, so that the process id always fits.
pub(crate) const HOST_NAME_SIZE_BYTES_MAX: usize = 64;

const _: () = {
    assert!(OUTPUT_SIZE_BYTES_MAX > REQUEST_SIZE_BYTES_MAX);
    // Each acquire can have a note.
    assert!(UNANSWERED_COUNT_MAX > 2 * PENDING_COUNT_MAX + BACKGROUND_RETRY_COUNT_MAX);
    // A release sets its timer when the connection has looked at it.
    assert!(RELEASE_ATTEMPT.as_millis() > PROBE_PERIOD.as_millis() + SWEEP_PERIOD.as_millis());
};
