//! Limits of the engine, with their units. Operators can override the `*_DEFAULT` constants.

use std::time::Duration;
use ticketing_lock_core::lease_time;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;

/// Default of `TICKETING_MAX_WAITERS_PER_KEY`: maximum number of requests waiting for one key.
pub const WAITERS_PER_KEY_DEFAULT: u32 = 65_536;
/// Default of `TICKETING_MAX_IN_FLIGHT`: maximum number of unanswered acquires of one connection.
/// Slightly above the limit on pending requests in the official clients.
pub const IN_FLIGHT_COUNT_DEFAULT: u32 = 16_512;
/// Maximum number of unanswered acquires of all connections together. Each takes a few hundred
/// bytes, and the limits per connection and per key alone would allow far too many.
pub const IN_FLIGHT_TOTAL_COUNT_MAX: u64 = 4_000_000;

/// How long messages tell an operator to wait when locks were lost: the longest lease with its
/// margin, rounded up.
pub const OLD_LEASES_WAIT_SECONDS: u128 = lease_time(LEASE_SECONDS_MAX).as_millis().div_ceil(1_000);
const _: () = assert!(
    OLD_LEASES_WAIT_SECONDS == 282,
    "the handbook and the help of `cluster begin-again` give this number; update them too"
);

/// Time limit from the first byte of a frame to its last. A network outage of a few seconds must
/// not cost a client its queue positions. See "What ends a connection" in the client protocol.
pub const FRAME_TIME_MAX: Duration = Duration::from_secs(20);
/// How long a client may go without reading any of its waiting replies. See "What ends a
/// connection" in the client protocol.
pub const UNREAD_REPLY_TIME_MAX: Duration = Duration::from_secs(10);

/// The server stops reading from a connection once this many reply bytes are waiting to be written.
/// While memory is low, it stops as soon as any bytes are waiting.
pub const UNWRITTEN_SIZE_BYTES_MAX: usize = 16 * 1024;
/// Maximum number of empty buffers kept for reuse by sessions.
pub(crate) const POOLED_BUFFER_COUNT_MAX: usize = 128;
/// Largest buffer that is kept for reuse. Larger buffers are freed.
pub const POOLED_BUFFER_SIZE_BYTES_MAX: usize = 8 * 1024;
/// Maximum number of expired deadlines to handle before releasing the engine's mutex. The deadlines
/// of locks and those of sessions are counted separately.
pub const DUE_COUNT_PER_TURN_MAX: usize = 512;
/// Maximum number of a closed connection's waiters that a non-durable single server dequeues in one
/// step. This takes 2 ms if they all wait for key sets of the maximum size.
pub(crate) const LEAVING_COUNT_PER_TURN_MAX: usize = 512;

/// Initial value of the clock that orders waiters, about 12 days. Starting above 0 leaves space for
/// the enqueue times of requests that were first sent before the server started.
pub(crate) const QUEUE_CLOCK_ORIGIN_MICROSECONDS: u64 = 1 << 40;
/// How long a connection keeps its offset to the client's clock fixed after an acquire with a queue
/// position hint. See "Keep a place in line" in the client protocol.
pub(crate) const HINT_OFFSET_KEEP_TIME: Duration = Duration::from_secs(1);

/// Minimum time between two rounds of closing connections to free memory, so that the connections
/// of the previous round have time to release theirs.
pub(crate) const RELIEF_PAUSE: Duration = Duration::from_millis(10);

/// Fencing tokens per millisecond of wall-clock time. No server grants locks that fast, so a token
/// sequence that is seeded from the clock never overtakes the clock.
pub const TOKENS_PER_MILLISECOND: u64 = 1 << 20;
/// Number of fencing tokens reserved per write to the state directory. The next write is due once
/// half of them are used. After a crash, the server waits up to 64 ms for the clock to pass the end
/// of the reserved block.
pub const TOKEN_BLOCK_SIZE: u64 = 64 * TOKENS_PER_MILLISECOND;
/// Number of fencing tokens at the end of a reserved block that are set aside for requests that are
/// already queued. It exceeds the maximum number of waiters.
pub const TOKEN_MARGIN: u64 = 4 * TOKENS_PER_MILLISECOND;
/// How long a lease length still counts as in use after it could last have been granted. The state
/// directory records the longest lease in use, so this limits how often it is rewritten.
pub(crate) const LEASE_MEMORY_TIME: Duration = Duration::from_secs(60);
/// How often the server checks whether it can lower the lease limit in its state directory.
pub(crate) const LEASE_REVIEW_PAUSE: Duration = Duration::from_secs(5);
/// Maximum number of log entries in flight. Requests that arrive in the meantime are batched into
/// the next one.
pub(crate) const ENTRIES_IN_FLIGHT_MAX: usize = 8;
/// Number of in-flight log entries that may be full batches and be sent back to back. Additional
/// entries must fit into the same total size, and are spread over the duration of a commit.
pub(crate) const BATCHES_IN_FLIGHT_MAX: usize = 2;
/// Minimum pause before proposing an entry beyond [`BATCHES_IN_FLIGHT_MAX`]. With short round
/// trips, larger entries help more than frequent ones.
pub(crate) const ENTRY_PAUSE_MIN: Duration = Duration::from_millis(1);
/// Pending operations are split into log entries of about this size.
pub(crate) const BATCH_SIZE_BYTES: usize = 256 * 1024;
/// The node stops reading from clients while this many bytes of operations are pending.
pub(crate) const PENDING_SIZE_BYTES_MAX: usize = 1024 * 1024;
/// Number of log entries between two checksums that the nodes compare.
pub(crate) const CHECKSUM_EVERY_ENTRIES: u64 = 256;
/// Maximum number of orphans (requests that may hold a lock but have no client) that a node tracks.
/// This is more than a leader can have in flight when it is deposed.
pub(crate) const ORPHAN_COUNT_MAX: usize = 65_536;
/// How long a leader or a voter must be missing before a node's status reports the problem. A
/// normal election finishes sooner.
pub(crate) const LEADERLESS_TIME_MAX: Duration = Duration::from_secs(3);
/// The memory that a cluster budgets for one more key, allowing for the longest name and for the
/// growth of the data structures.
pub(crate) const KEY_MEMORY_SIZE_BYTES: usize = 400;
/// A cluster ignores its free memory until the lock table reaches this size, counted in storage
/// nodes (at least one per key). Connections and the log also use memory, so even a member without
/// locks may report none free.
pub(crate) const KEY_COUNT_ALWAYS: usize = 256;
/// Memory reserved for building a snapshot, per storage node in use in the lock table.
pub(crate) const RECORD_MEMORY_SIZE_BYTES: usize = 128;
/// Interval at which a member reports to the others.
pub const REPORT_PAUSE: Duration = Duration::from_millis(500);
/// Number of the lock table's storage slots that a snapshot scans per tick, so that the node keeps
/// serving in between. A million slots take 0.6 s.
pub(crate) const SNAPSHOT_SLICE_NODE_COUNT: u32 = 16_384;
/// Interval at which a process that is not a member sends its status to all other slots.
pub(crate) const STATUS_PAUSE: Duration = Duration::from_millis(100);
/// A drain only counts as complete if every other node confirmed it less than this long ago.
pub(crate) const DRAIN_REPORT_TIME_MAX: Duration = Duration::from_secs(2);
/// How long a request to begin or cancel a drain waits for a leader and a majority.
pub const DRAIN_REQUEST_TIME_MAX: Duration = Duration::from_secs(10);
/// A received status is valid for this long.
pub(crate) const PEER_STATUS_TIME_MAX: Duration = Duration::from_secs(1);
/// Time limit for one round of bootstrapping a cluster.
pub(crate) const BOOTSTRAP_ROUND_TIME_MAX: Duration = Duration::from_secs(2);
/// A new epoch starts its fencing tokens at least this far above the highest token floor in the
/// recovery permits, even if the clocks were set back. At a million locks per second, an epoch
/// would take four years to use this many.
pub(crate) const EPOCH_TOKEN_COUNT_MAX: u64 = 1 << 47;
/// If a single server loses its log, it continues this far above the newest fencing token that it
/// can still read. The clock catches up in 262 s, before the wait for old leases is over.
pub const LOST_LOG_TOKEN_COUNT: u64 = 1 << 38;
/// Interval at which a process that is not a member asks for admission.
pub(crate) const JOIN_REQUEST_PAUSE: Duration = Duration::from_millis(50);
/// The smallest log file size at which a node writes a snapshot to limit how much it has to replay
/// at startup. See also [`LOG_SIZE_PER_STORED_SNAPSHOT`].
pub(crate) const LOG_FILE_SIZE_BYTES: u64 = 16 << 20;
/// A routine snapshot waits until the log file is this many times as large as the last snapshot.
/// This limits snapshots to about a third of what a node writes.
pub(crate) const LOG_SIZE_PER_STORED_SNAPSHOT: u64 = 2;
/// A snapshot is written and synced in pieces of this size, so that log records can be written in
/// between.
pub(crate) const SNAPSHOT_PIECE_SIZE_BYTES: usize = 1 << 20;
/// A write to the state directory that takes longer than this is reported as a failure. A single
/// server then refuses new requests that would have to wait for the disk.
pub const DISK_TIME_MAX: Duration = Duration::from_secs(1);
/// Pause before a failed write to the state directory is repeated.
pub const DISK_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How often the server checks that the files in its state directory have not been removed. A node
/// also appends a log record at each check, even if the record is empty.
pub const DISK_LOOK_PAUSE: Duration = Duration::from_secs(5);
/// Replaces [`DISK_LOOK_PAUSE`] while a node holds locks. Each log record stores the node's running
/// time, so a crash forgets only about this much of the time that the leases have already run.
pub(crate) const DISK_LOOK_PAUSE_WITH_LOCKS: Duration = Duration::from_secs(1);
/// How long the permit of `ticketing-server cluster begin-again` is valid.
pub const PERMIT_TIME: Duration = Duration::from_secs(900);
/// How long a process waits before helping to start a new epoch, if its state directory was left by
/// a crashed node of protocol version 4. That node may still be running on another machine, where
/// it serves for up to 25 s after losing its disk.
pub(crate) const OTHER_MACHINE_TIME: Duration = Duration::from_secs(30);
/// Time limit for a leadership hand-over, and for a durable single server to answer its outstanding
/// requests when it stops.
pub const HAND_OVER_TIME_MAX: Duration = Duration::from_secs(2);
/// A leadership hand-over waits up to this long, plus one round trip, for the preferred successor
/// to acknowledge the last entry.
pub(crate) const SUCCESSOR_WAIT_TIME_MAX: Duration = Duration::from_millis(100);
/// For this long, a hand-over avoids the previous leader, which may be about to stop.
pub(crate) const PREDECESSOR_TIME: Duration = Duration::from_secs(10);
/// For this long, a peer's report of its fitness to lead counts in the decision to step down.
pub(crate) const FITNESS_TIME_MAX: Duration = Duration::from_millis(1_200);
/// A leader may step down if followers redirect clients for this long while it hears from no client
/// at all.
pub(crate) const UNREACHABLE_TIME_MAX: Duration = Duration::from_secs(2);
/// A commit time counts as clearly slower than another if it exceeds twice the other plus this
/// margin.
pub(crate) const COMMIT_TIME_MARGIN: Duration = Duration::from_millis(20);
/// A leader may step down if its commits are clearly slower than a follower's for this long.
pub(crate) const SLOW_TIME_MAX: Duration = Duration::from_secs(3);
/// The most that one tick counts towards [`UNREACHABLE_TIME_MAX`] and [`SLOW_TIME_MAX`], so that a
/// pause of the process does not trigger a step-down.
pub(crate) const TICK_TIME_MAX: Duration = Duration::from_millis(50);
/// For this long after stepping down for being slow, a node won't do so again, and asks other
/// leaders not to either.
pub(crate) const SLOW_STEP_DOWN_PAUSE: Duration = Duration::from_secs(60);
/// For this long after an operator's `step-down`, a node does not take over from a slower leader.
pub(crate) const OPERATOR_STEP_DOWN_TIME: Duration = Duration::from_secs(3_600);
/// When two nodes are compared as leaders, a node only counts as reachable by clients if it has at
/// least this percentage of the other node's connections.
pub(crate) const CONNECTION_PERCENT_MIN: u64 = 90;
/// A leader counts as busy if it reads more than this from clients between two reports. Its
/// measured round trips then include queueing delays that any other leader would have too.
pub(crate) const BUSY_INPUT_SIZE_BYTES: u64 = 64 * 1024;
/// A leader's last few disk syncs only count as evidence that it is slow if they all finished less
/// than this long ago.
pub(crate) const RECENT_SYNC_AGE_MAX: Duration = Duration::from_secs(3);

/// A client only counts as cut off from the leader if a follower keeps redirecting it to the same
/// leader for this long. Elections and the step-down of an unreachable leader both finish sooner.
pub(crate) const REDIRECT_TIME_MAX: Duration = Duration::from_secs(4);
/// A connection's streak of redirects is reset after this long without a redirect.
pub(crate) const REDIRECT_PAUSE_MAX: Duration = Duration::from_secs(10);
/// All redirects of a connection within this time count as one round, however many requests it
/// sends.
pub(crate) const REDIRECT_ROUND_TIME: Duration = Duration::from_secs(1);
/// Minimum number of redirect rounds before a client counts as cut off. A healthy client causes one
/// round at startup, and another if it has to reconnect to the leader.
pub(crate) const REDIRECT_ROUND_COUNT_MIN: u32 = 3;
/// How long the status keeps warning about a client that was cut off from the leader.
pub(crate) const CUT_OFF_WARNING_TIME: Duration = Duration::from_secs(60);

/// Number of the lock table's storage slots scanned per new session, to find the disconnected
/// clients that still hold locks. A client without locks is forgotten within two full scans after
/// its session index is reused, so a faster scan keeps fewer such clients in memory.
pub(crate) const CLIENT_SEARCH_STEP_COUNT: u32 = 64;

/// Minimum silence before a waiter is skipped as frozen, however short its lease is. While it
/// waits, a live client probes every second, and replaces a silent connection within 3.5 s.
pub(crate) const FROZEN_SILENCE_MIN: Duration = Duration::from_secs(5);
/// The server normally handles its deadlines at least once a second. A gap this long means that the
/// server itself was stalled, and may not have read what its clients sent.
pub(crate) const SERVER_STALL_TIME_MIN: Duration = Duration::from_secs(2);
/// Maximum number of grants that a non-durable single server revokes from frozen waiters in one
/// step, during which it holds the engine's mutex.
pub(crate) const SKIP_COUNT_PER_TURN_MAX: usize = 512;
/// A frozen connection whose waiters are skipped is logged at most once per period of this length.
pub(crate) const SKIP_LOG_PERIOD: Duration = Duration::from_secs(60);
/// Maximum number of frozen connections logged per [`SKIP_LOG_PERIOD`].
pub(crate) const SKIP_LOG_COUNT_MAX: usize = 20;

/// The period over which failed acquires are counted per key, before the busiest keys are logged.
pub(crate) const BUSY_KEY_PERIOD: Duration = Duration::from_secs(5);
/// Number of timeouts within [`BUSY_KEY_PERIOD`] that make a key worth logging. Fewer are normal.
pub(crate) const BUSY_KEY_TIMEOUT_COUNT_MIN: u64 = 5;
/// Maximum number of busy keys tracked at once. They are searched linearly.
pub(crate) const BUSY_KEY_COUNT_MAX: usize = 16;
/// Maximum number of busy keys logged per [`BUSY_KEY_PERIOD`].
pub(crate) const BUSY_KEY_LOG_COUNT_MAX: usize = 3;

/// The period over which the logging of expired locks is rate-limited.
pub const EXPIRY_LOG_PERIOD: Duration = Duration::from_secs(60);
/// Maximum number of expired locks logged per [`EXPIRY_LOG_PERIOD`]; the rest are only counted.
/// Long holds and locks with waiters share one quota of this size, and other locks have another.
pub(crate) const EXPIRY_LOG_COUNT_MAX: usize = 100;
/// How much of [`EXPIRY_LOG_COUNT_MAX`] one connection may use, so that a program that lets its
/// leases expire on purpose does not hide the expiries of other clients.
pub(crate) const EXPIRY_LOG_PER_SESSION_COUNT_MAX: usize = 10;

/// Maximum number of grants and ends that wait to be logged; further ones are dropped and counted.
/// This absorbs a burst, but is small enough that no line is logged more than about 0.5 s late.
pub(crate) const GRANT_LOG_RECORD_COUNT_MAX: usize = 8_192;

/// A node is not ready while it has more committed entries than this left to apply. A leader also
/// won't step down automatically for a follower that is further behind than this.
pub(crate) const READY_LAG_ENTRIES_MAX: u64 = 1_000;
