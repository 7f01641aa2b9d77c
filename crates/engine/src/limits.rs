//! Limits of the engine, with their units. Operators can change those named `DEFAULT`.

use std::time::Duration;

/// Default of `TICKETING_MAX_WAITERS_PER_KEY`: most requests waiting for one key.
pub const WAITERS_PER_KEY_DEFAULT: u32 = 65_536;
/// Default of `TICKETING_MAX_IN_FLIGHT`: most unanswered requests of one connection. Slightly above
/// the limit on pending requests in the official clients.
pub const IN_FLIGHT_COUNT_DEFAULT: u32 = 16_512;
/// Most unanswered requests of all connections together. Each takes a few hundred bytes, so the
/// limits per connection and per key do not bound memory by themselves.
pub const IN_FLIGHT_TOTAL_COUNT_MAX: u64 = 4_000_000;

/// Time limit from the first byte of a frame to its last. A network that fails for a few seconds
/// must not cost a client its places in line. Protocol, "What ends a connection".
pub const FRAME_TIME_MAX: Duration = Duration::from_secs(20);
/// How long a client may leave replies unread. Protocol, "What ends a connection".
pub const DRAIN_TIME_MAX: Duration = Duration::from_secs(10);

/// The server stops reading from a connection with this many unwritten reply bytes, and with any
/// while memory is short.
pub const UNWRITTEN_SIZE_BYTES_MAX: usize = 16 * 1024;
/// Most empty buffers kept for reuse by sessions.
pub const POOLED_BUFFER_COUNT_MAX: usize = 128;
/// Larger buffers are freed instead of kept.
pub const POOLED_BUFFER_SIZE_BYTES_MAX: usize = 8 * 1024;
/// Most expired deadlines handled while the engine's lock is held once.
pub const DUE_COUNT_PER_TURN_MAX: usize = 512;
/// Most waiters of an ended connection that leave their queues while the engine's lock is held
/// once. With the largest sets of keys that takes 2 ms.
pub const LEAVING_COUNT_PER_TURN_MAX: usize = 512;

/// The clock that orders waiters begins here, 12 days after 0. So a request that was first sent
/// before the server started has a place too.
pub const QUEUE_CLOCK_ORIGIN_MICROSECONDS: u64 = 1 << 40;
/// For this long after an acquire with a note, further notes of its connection do not change how
/// the client's clock is converted. Protocol, "Keep a place in line".
pub const HINT_OFFSET_KEEP_TIME: Duration = Duration::from_secs(1);

/// Pause after connections were ended to free memory, until they have freed it.
pub const RELIEF_PAUSE: Duration = Duration::from_millis(10);

/// Tokens for each millisecond of the clock. No server grants that many locks in a millisecond, so
/// tokens that start at the clock stay behind it.
pub const TOKENS_PER_MILLISECOND: u64 = 1 << 20;
/// Number of tokens reserved per write to the state directory. At full load that is one write a
/// minute. After a crash, the next start waits until the clock has passed the block, 64 ms.
pub const TOKEN_BLOCK_SIZE: u64 = 64 * TOKENS_PER_MILLISECOND;
/// Tokens at the end of a block that are reserved for requests already waiting. No more can wait.
pub const TOKEN_MARGIN: u64 = 4 * TOKENS_PER_MILLISECOND;
/// How long a lease counts as used after it may have been granted for the last time. The longest
/// one is recorded in the state directory, so this bounds the number of writes.
pub const LEASE_MEMORY_TIME: Duration = Duration::from_secs(60);
/// Pause between two checks whether a shorter lease can be recorded.
pub const LEASE_REVIEW_PAUSE: Duration = Duration::from_secs(5);
/// Most log entries in flight. Requests that arrive in the meantime are batched into the next one.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 8;
/// So many of them may be full batches and follow each other at once. Further entries have to fit
/// into the same number of bytes, and are spread over the time that a commit takes.
pub(crate) const BATCHES_IN_FLIGHT_MAX: usize = 2;
/// Shortest pause before such a further entry. Near nodes gain more from larger entries.
pub(crate) const ENTRY_PAUSE_MIN: Duration = Duration::from_millis(1);
/// Pending operations are split into log entries of about this size.
pub const BATCH_SIZE_BYTES: usize = 256 * 1024;
/// The node stops reading from clients while this many bytes of operations are pending.
pub const PENDING_SIZE_BYTES_MAX: usize = 1024 * 1024;
/// Number of log entries between two checksums that the nodes compare.
pub const CHECKSUM_EVERY_ENTRIES: u64 = 256;
/// Most requests that a node remembers because they may hold a lock without a client. More than it
/// can have in flight when it loses leadership.
pub const ORPHAN_COUNT_MAX: usize = 65_536;
/// After this time without a leader, a node checks whether a majority is missing. Elections take
/// less.
pub const LEADERLESS_TIME_MAX: Duration = Duration::from_secs(3);
/// Memory that a further key takes at most, with the longest name and a share of what grows.
pub const KEY_MEMORY_SIZE_BYTES: usize = 400;
/// A cluster admits so many keys whatever memory its nodes report. Connections and the log take
/// memory too, so a node may report none although it has no locks.
pub const KEY_COUNT_ALWAYS: usize = 256;
/// Memory that a lock takes in a snapshot while that is being made.
pub const RECORD_MEMORY_SIZE_BYTES: usize = 128;
/// Interval at which a member reports to the others.
pub const REPORT_PAUSE: Duration = Duration::from_millis(500);
/// Requests encoded into a snapshot per tick, so that serving continues. A million take 0.6 s.
pub const SNAPSHOT_SLICE_NODE_COUNT: u32 = 16_384;
/// Interval at which a process that is not a member sends its status to all slots.
pub const STATUS_PAUSE: Duration = Duration::from_millis(100);
/// A drain is complete only while every other node has confirmed it within this time.
pub(crate) const DRAIN_REPORT_TIME_MAX: Duration = Duration::from_secs(2);
/// How long a request to begin or cancel a drain waits for a leader and a majority.
pub const DRAIN_REQUEST_TIME_MAX: Duration = Duration::from_secs(10);
/// A received status is valid for this long.
pub const PEER_STATUS_TIME_MAX: Duration = Duration::from_secs(1);
/// Time limit for one round of bootstrapping a cluster.
pub const BOOTSTRAP_ROUND_TIME_MAX: Duration = Duration::from_secs(2);
/// A further epoch of an identity begins so many tokens above the newest one that a permit knows,
/// even if the clocks were set back. A million locks per second take four years to use them up.
pub const LIFE_TOKEN_COUNT_MAX: u64 = 1 << 47;
/// If the log of a single server is lost, its tokens go on so far above the newest one that can be
/// read. The clock passes as many in 262 s, which is less than the server then waits.
pub const LOST_LOG_TOKEN_COUNT: u64 = 1 << 38;
/// Below protocol version 5, a member without a leader gives up its log if a majority of the slots
/// has had permits for this long.
pub const LIFE_OVER_TIME_MIN: Duration = Duration::from_secs(2);
/// Interval at which a process asks the leader for admission.
pub const JOIN_REQUEST_PAUSE: Duration = Duration::from_millis(50);
/// Most earlier processes that a resumed member names. It only counts those before them.
pub const EARLIER_PROCESS_COUNT_MAX: usize = 64;
/// A node writes a snapshot when its log file has this size. A start applies that much.
pub const LOG_FILE_SIZE_BYTES: u64 = 16 << 20;
/// The log file also has to be this many times as large as the last snapshot. So snapshots are at
/// most a third of what a node writes.
pub const LOG_SIZE_PER_STORED_SNAPSHOT: u64 = 2;
/// A snapshot is written and synced in parts of this size. A record waits for at most one of them.
pub const SNAPSHOT_PIECE_SIZE_BYTES: usize = 1 << 20;
/// A write to the state directory that takes longer is reported as a fault. A single server then
/// refuses the requests that need it.
pub const DISK_TIME_MAX: Duration = Duration::from_secs(1);
/// Pause before a failed write to the state directory is repeated.
pub const DISK_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Interval at which the server checks that the files in its state directory were not removed. A
/// node then writes a record, even if it is empty.
pub const DISK_LOOK_PAUSE: Duration = Duration::from_secs(5);
/// The same for a node that holds locks. The record has its running time, so a crash takes no more
/// than this from the time that counts towards the leases.
pub const DISK_LOOK_PAUSE_WITH_LOCKS: Duration = Duration::from_secs(1);
/// How long the permit of `ticketing-server cluster begin-again` is valid.
pub const PERMIT_TIME: Duration = Duration::from_secs(900);
/// How long a process waits before it takes part in a further epoch, if a node of protocol version
/// 4 has crashed with its directory. Such a node serves for up to 25 s after it has lost its disk.
pub const OTHER_MACHINE_TIME: Duration = Duration::from_secs(30);
/// Time limit for a planned stop to find a successor.
pub const HAND_OVER_TIME_MAX: Duration = Duration::from_secs(2);
/// A hand-over waits this long, and a round trip, for the best successor to have the last entry.
pub(crate) const SUCCESSOR_WAIT_TIME_MAX: Duration = Duration::from_millis(100);
/// For this long, a hand-over avoids the previous leader, which may be about to stop.
pub(crate) const PREDECESSOR_TIME: Duration = Duration::from_secs(10);
/// What a node has reported about its fitness to lead is valid for this long.
pub(crate) const FITNESS_TIME_MAX: Duration = Duration::from_millis(1_200);
/// A leader steps down if followers redirect clients for this long, and none of them arrives.
pub(crate) const UNREACHABLE_TIME_MAX: Duration = Duration::from_secs(2);
/// A commit is clearly slower than another if it takes more than twice as long, and this.
pub(crate) const COMMIT_TIME_MARGIN: Duration = Duration::from_millis(20);
/// A leader steps down if its commits are clearly slower than a follower's for this long.
pub(crate) const SLOW_TIME_MAX: Duration = Duration::from_secs(3);
/// One tick adds at most this to those times, so that a pause of the process does not use them up.
pub(crate) const TICK_TIME_MAX: Duration = Duration::from_millis(50);
/// Pause between two step-downs for being slow, in the whole cluster.
pub(crate) const SLOW_STEP_DOWN_PAUSE: Duration = Duration::from_secs(60);
/// For this long after an operator's `step-down`, a node does not take over from a slower leader.
pub(crate) const OPERATOR_STEP_DOWN_TIME: Duration = Duration::from_secs(3_600);
/// Clients count as reaching a node if it has this share of the connections of another node.
pub(crate) const CONNECTION_PERCENT_MIN: u64 = 90;
/// A leader that reads more than this from clients between two reports is busy. Its round trips
/// then include its own queues, which any other leader would have too.
pub(crate) const BUSY_INPUT_SIZE_BYTES: u64 = 64 * 1024;
/// The latest syncs show that a disk is slow only if all of them have ended within this time.
pub(crate) const RECENT_SYNC_AGE_MAX: Duration = Duration::from_secs(3);

/// A client is cut off if a follower keeps redirecting it to the same leader for this long. An
/// election takes less, and so does the step-down of a leader that no client reaches.
pub(crate) const REDIRECT_TIME_MAX: Duration = Duration::from_secs(4);
/// After this time without a redirect, that count begins again.
pub(crate) const REDIRECT_PAUSE_MAX: Duration = Duration::from_secs(10);
/// The redirects of a connection within this time are one round, however many calls it carries.
pub(crate) const REDIRECT_ROUND_TIME: Duration = Duration::from_secs(1);
/// A client is cut off only after so many rounds. A healthy one has a round when it starts, and
/// another if it has to connect to the leader again.
pub(crate) const REDIRECT_ROUND_COUNT_MIN: u32 = 3;
/// How long the status names a client that was cut off.
pub(crate) const CUT_OFF_WARNING_TIME: Duration = Duration::from_secs(60);

/// Requests that are looked at for each new session, to find the former clients that still hold
/// locks. Of the others, at most two are remembered for so many requests.
pub const CLIENT_SEARCH_STEP_COUNT: u32 = 64;

/// Shortest silence after which a waiter loses its turn, however short its lease is. A client that
/// runs sends a probe every second, and replaces a silent connection within 3.5 s.
pub(crate) const FROZEN_SILENCE_MIN: Duration = Duration::from_secs(5);
/// The server handles its deadlines at least once a second. After a gap of this length it has stood
/// still, and may not have read what its clients have sent.
pub(crate) const SERVER_STALL_TIME_MIN: Duration = Duration::from_secs(2);
/// Most grants that a single server takes back from frozen waiters while the engine's lock is held
/// once.
pub(crate) const SKIP_COUNT_PER_TURN_MAX: usize = 512;
/// A connection whose waiters are skipped is logged once in this time.
pub(crate) const SKIP_LOG_PERIOD: Duration = Duration::from_secs(60);
/// Most connections that are logged in that time.
pub(crate) const SKIP_LOG_COUNT_MAX: usize = 20;

/// The failed acquires of each key are counted for this time, and then logged.
pub(crate) const BUSY_KEY_PERIOD: Duration = Duration::from_secs(5);
/// Fewer timeouts of one key in that time are ordinary.
pub(crate) const BUSY_KEY_TIMEOUT_COUNT_MIN: u64 = 5;
/// Most keys that are counted at once. Each failed acquire is compared with all of them.
pub(crate) const BUSY_KEY_COUNT_MAX: usize = 16;
/// Most of them that are logged in a period.
pub(crate) const BUSY_KEY_LOG_COUNT_MAX: usize = 3;

/// The period for the two limits below.
pub const EXPIRY_LOG_PERIOD: Duration = Duration::from_secs(60);
/// Most expired locks of each of two kinds that are logged in a period. The rest is counted.
pub const EXPIRY_LOG_COUNT_MAX: usize = 100;
/// Most of them from one connection, so that a program which lets its leases expire on purpose does
/// not hide those of others.
pub const EXPIRY_LOG_PER_SESSION_COUNT_MAX: usize = 10;

/// A follower is not ready if it is further behind than this many log entries.
pub const READY_LAG_ENTRIES_MAX: u64 = 1_000;
