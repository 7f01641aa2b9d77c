//! Limits and timing of the replicated log.

use std::time::Duration;

/// The maximum number of slots in a cluster.
pub const SLOT_COUNT_MAX: usize = 5;

/// The interval at which the caller must call [`crate::RaftLog::tick`].
pub const TICK_MILLISECONDS: u64 = 10;
/// Interval between a leader's heartbeats, before scaling for the round-trip time.
pub(crate) const HEARTBEAT_TICKS: usize = 5;
/// The base election timeout, before scaling for the round-trip time. A leader checks at this
/// interval that it has heard from a majority, and steps down if not. The timeout is ten heartbeats
/// long, so that a leader that is scheduled late stays the leader.
pub(crate) const ELECTION_TICKS_MIN: usize = 50;
/// Election timeouts are less than this, before scaling for the round-trip time. A wider range
/// would make split votes rarer, but would lengthen the time without a leader.
pub const ELECTION_TICKS_MAX: usize = 70;
const _: () = assert!(HEARTBEAT_TICKS * 4 < ELECTION_TICKS_MIN);
/// Added to the base election timeout. Nodes refuse to vote within [`ELECTION_TICKS_MIN`] of
/// hearing from the leader, and their clocks may run more slowly than the candidate's.
pub(crate) const ELECTION_MARGIN_TICKS: usize = 4;

/// Election timers grow with the round-trip time, which is capped at this value. The shortest
/// election timeout grows by two round trips, because resending a lost packet takes at least one
/// round trip.
pub(crate) const ROUND_TRIP_TICKS_MAX: usize = 50;

/// How long the first follower waits to campaign after its connection to the leader has closed. The
/// other followers need this time to notice too, or they would refuse to vote.
pub(crate) const CAMPAIGN_START_TICKS: usize = 2;
/// Each further follower campaigns this long, plus one round trip, after the previous follower.
/// This makes split votes rare, without a long delay if the previous follower is down.
pub(crate) const CAMPAIGN_STEP_TICKS: usize = 4;
/// Before retrying an election, a node waits a random time between half of this and all of it, plus
/// two round trips and its delay from [`CAMPAIGN_STEP_TICKS`].
pub(crate) const CAMPAIGN_PAUSE_TICKS: usize = 12;
/// How many elections in a row a node starts without waiting for its election timeout.
pub(crate) const CAMPAIGN_COUNT_MAX: usize = 6;

/// A peer no longer counts as active once it has been silent for this long.
pub(crate) const HEARD_TICKS_MAX: u64 = 100;
const _: () = assert!(HEARD_TICKS_MAX > ELECTION_TICKS_MAX as u64);
/// A peer counts as slow once it has been silent for this long. Among peers with equally long logs,
/// a leadership transfer prefers one that isn't slow, whatever their ranks. This keeps a timed-out
/// transfer from being retried with the same frozen node.
pub(crate) const PROMPT_TICKS_MAX: u64 = 4 * HEARTBEAT_TICKS as u64;

/// A leader tries to transfer leadership if its disk finishes no write for this long while a
/// follower is ahead of it.
pub(crate) const DISK_LAG_TICKS_MAX: u32 = 50;
/// A node whose disk has not answered for this long starts no election.
pub(crate) const DISK_STALL_TIME: Duration = Duration::from_millis(500);
/// A follower stops answering heartbeats once its disk has been unresponsive for this long. If a
/// majority cannot write, the leader will therefore step down, and its clients will get an answer.
pub(crate) const DISK_SILENCE_TIME: Duration = Duration::from_secs(3);
/// A follower drops append messages while this many bytes of entries are waiting to be written.
pub const UNWRITTEN_SIZE_BYTES_MAX: u64 = 16 << 20;
/// The maximum number of messages held back for a disk write. Any more are dropped, and Raft will
/// retry.
pub(crate) const HELD_MESSAGE_COUNT_MAX: usize = 1_024;

/// Largest payload of an entry.
pub const ENTRY_SIZE_BYTES_MAX: usize = 1 << 20;
/// Largest total size of the entries in an append message, unless it has only one entry.
pub const APPEND_SIZE_BYTES_MAX: u64 = 1 << 20;
/// How many append messages the leader sends to one peer before it waits for a reply.
pub const APPENDS_IN_FLIGHT_MAX: usize = 8;
/// Largest total payload of uncommitted entries. A leader refuses further proposals.
pub(crate) const UNCOMMITTED_SIZE_BYTES_MAX: u64 = 16 << 20;
const _: () = assert!(UNCOMMITTED_SIZE_BYTES_MAX >= 2 * ENTRY_SIZE_BYTES_MAX as u64);

/// Estimated memory that an entry takes in addition to its payload.
pub(crate) const ENTRY_OVERHEAD_SIZE_BYTES: usize = 128;
/// The log is never compacted while it is within this size, so that peers that are slightly behind
/// need no snapshot.
pub(crate) const LOG_KEPT_SIZE_BYTES: usize = 2 << 20;
/// The log's normal size limit. Beyond it, applied entries are dropped even if a peer still needs
/// them, and that peer gets a snapshot instead.
pub const LOG_SIZE_BYTES_MAX: usize = 16 << 20;
/// While a peer catches up from a snapshot, the log may exceed [`LOG_SIZE_BYTES_MAX`] by this
/// multiple of the snapshot's size. The log must keep every entry after the snapshot until the peer
/// has installed it, or the peer would need another one. We assume that the entries appended in
/// that time fit into this allowance.
pub(crate) const LOG_SIZE_PER_SNAPSHOT_SIZE: usize = 2;
/// The limit on the log's size while a snapshot is being made for a peer. It also caps the growth
/// that [`LOG_SIZE_PER_SNAPSHOT_SIZE`] allows.
pub(crate) const LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX: usize = 512 << 20;
const _: () = assert!(LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX > LOG_SIZE_BYTES_MAX);
/// The maximum number of entries that one compaction drops, so that it doesn't delay other work.
/// This is more than an append message can add, so the log still shrinks.
pub(crate) const DROPPED_ENTRIES_MAX: usize = 16_384;
const _: () =
    assert!(DROPPED_ENTRIES_MAX >= 2 * APPEND_SIZE_BYTES_MAX as usize / ENTRY_OVERHEAD_SIZE_BYTES);

/// Terms and indices from peers must be less than this, so that arithmetic on them cannot overflow.
pub(crate) const TERM_OR_INDEX_LIMIT: u64 = 1 << 56;
