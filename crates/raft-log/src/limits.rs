//! Limits and timing of the replicated log.

use std::time::Duration;

/// Most slots in a cluster.
pub const SLOT_COUNT_MAX: usize = 5;

/// The interval at which the caller must call [`crate::RaftLog::tick`].
pub const TICK_MILLISECONDS: u64 = 10;
/// Interval between a leader's heartbeats.
pub const HEARTBEAT_TICKS: usize = 5;
/// Shortest election timeout. A leader that does not hear from a majority for this long steps down.
/// It is ten heartbeats long, so that a leader that is scheduled late stays the leader.
pub const ELECTION_TICKS_MIN: usize = 50;
/// Election timeouts are less than this. A wider range would make split votes rarer, but would
/// lengthen the time without a leader.
pub const ELECTION_TICKS_MAX: usize = 70;
const _: () = assert!(HEARTBEAT_TICKS * 4 < ELECTION_TICKS_MIN);
/// No node votes within [`ELECTION_TICKS_MIN`] after it has heard from the leader. A follower waits
/// this much longer, because the clocks of the others may run more slowly.
pub const ELECTION_MARGIN_TICKS: usize = 4;

/// Longest round trip that the times follow. All times of the election timeout's kind grow by twice
/// the round trip: a lost packet costs at least one.
pub const ROUND_TRIP_TICKS_MAX: usize = 50;

/// The first follower starts an election this long after the connection to its leader has closed.
/// The others have noticed the same by then, and would not vote otherwise.
pub const CAMPAIGN_START_TICKS: usize = 2;
/// Each further follower starts this much later, and a round trip. So two rarely collide, and none
/// waits long for one that is gone.
pub const CAMPAIGN_STEP_TICKS: usize = 4;
/// After a failed election a follower waits at least half of this time and two round trips longer
/// than before the first one.
pub const CAMPAIGN_PAUSE_TICKS: usize = 12;
/// Elections that such a follower starts before it returns to its election timeout.
pub const CAMPAIGN_COUNT_MAX: usize = 6;

/// A peer is active if it sent a message within this time.
pub const HEARD_TICKS_MAX: u64 = 100;
const _: () = assert!(HEARD_TICKS_MAX > ELECTION_TICKS_MAX as u64);
/// A peer that has been silent for longer is a worse successor than others, whatever its rank. So
/// a transfer that has timed out is not repeated with the same frozen node.
pub const PROMPT_TICKS_MAX: u64 = 4 * HEARTBEAT_TICKS as u64;

/// A leader lets another node lead if a follower has been ahead of its own disk for this long.
pub const DISK_LAG_TICKS_MAX: u32 = 50;
/// A node whose disk has not answered for this long starts no election.
pub const DISK_STALL_TIME: Duration = Duration::from_millis(500);
/// After this long, it no longer answers heartbeats. So a leader whose majority cannot write steps
/// down, and its clients get an answer.
pub const DISK_SILENCE_TIME: Duration = Duration::from_secs(3);
/// A follower drops append messages while its disk lacks entries of this size.
pub const UNWRITTEN_SIZE_BYTES_MAX: u64 = 16 << 20;
/// Most messages that wait for the disk. Further ones are dropped, and Raft repeats them.
pub const HELD_MESSAGE_COUNT_MAX: usize = 1_024;

/// Largest payload of an entry.
pub const ENTRY_SIZE_BYTES_MAX: usize = 1 << 20;
/// Largest total size of the entries in an append message, unless it has only one entry.
pub const APPEND_SIZE_BYTES_MAX: u64 = 1 << 20;
/// Append messages that a leader sends to a peer before it waits for a reply.
pub const APPENDS_IN_FLIGHT_MAX: usize = 8;
/// Largest total payload of uncommitted entries. A leader refuses further proposals.
pub const UNCOMMITTED_SIZE_BYTES_MAX: u64 = 16 << 20;
const _: () = assert!(UNCOMMITTED_SIZE_BYTES_MAX >= 2 * ENTRY_SIZE_BYTES_MAX as u64);

/// Memory that an entry takes in addition to its payload.
pub const ENTRY_OVERHEAD_SIZE_BYTES: usize = 128;
/// Applied entries are kept up to this size, for peers that are slightly behind.
pub const LOG_KEPT_SIZE_BYTES: usize = 2 << 20;
/// Applied entries that a peer still needs are kept up to this size. A peer that is further behind
/// gets a snapshot.
pub const LOG_SIZE_BYTES_MAX: usize = 16 << 20;
/// While a peer catches up through a snapshot, the log may grow by this many times the size of the
/// snapshot. It must keep all entries from the start of the snapshot until the peer has installed
/// it; otherwise the peer would need another one. Entries do not come faster than a peer can
/// receive and install a snapshot of this share of their size.
pub const LOG_SIZE_PER_SNAPSHOT_SIZE: usize = 2;
/// Size limit while a snapshot is being made.
pub const LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX: usize = 512 << 20;
const _: () = assert!(LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX > LOG_SIZE_BYTES_MAX);
/// Most entries dropped at a time, so that dropping a long log does not delay other work. It is
/// more than an append message can add, so the log still shrinks.
pub const DROPPED_ENTRIES_MAX: usize = 16_384;
const _: () =
    assert!(DROPPED_ENTRIES_MAX >= 2 * APPEND_SIZE_BYTES_MAX as usize / ENTRY_OVERHEAD_SIZE_BYTES);

/// Terms and indices from peers must be less than this, so that arithmetic on them cannot overflow.
pub const TERM_OR_INDEX_LIMIT: u64 = 1 << 56;
