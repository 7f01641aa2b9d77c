//! Limits of the peer protocol, with their units.

use crate::limits::{DESCRIPTOR_RESERVE_COUNT, EARLIER_PROCESS_COUNT_MAX};
use std::time::Duration;
use ticketing_raft_log::limits::{
    APPEND_SIZE_BYTES_MAX, APPENDS_IN_FLIGHT_MAX, ENTRY_SIZE_BYTES_MAX,
};

/// Size u32 and type u8 before every payload.
pub(crate) const FRAME_HEAD_SIZE_BYTES: usize = 5;
/// Largest payload of a Raft message or a snapshot chunk. An append message carries entries of up
/// to [`APPEND_SIZE_BYTES_MAX`] together, or one entry of up to [`ENTRY_SIZE_BYTES_MAX`].
pub(crate) const FRAME_SIZE_BYTES_MAX: usize = 3 << 20;
const _: () = {
    assert!(FRAME_SIZE_BYTES_MAX >= 2 * ENTRY_SIZE_BYTES_MAX);
    assert!(FRAME_SIZE_BYTES_MAX as u64 >= 2 * APPEND_SIZE_BYTES_MAX);
};
/// Largest payload of all other messages. They hold a few numbers per slot.
pub(crate) const SMALL_FRAME_SIZE_BYTES_MAX: usize = 1 << 10;
/// Most orphans in one report.
pub(crate) const ORPHANS_PER_REPORT_MAX: usize = 24;
// Each takes at most 34 bytes, and the rest of the report less than 100.
const _: () = assert!(ORPHANS_PER_REPORT_MAX * 34 + 100 <= SMALL_FRAME_SIZE_BYTES_MAX);
const _: () = assert!(EARLIER_PROCESS_COUNT_MAX * 8 + 48 <= SMALL_FRAME_SIZE_BYTES_MAX);
/// Payload size of a snapshot chunk.
pub(crate) const CHUNK_SIZE_BYTES: usize = 256 << 10;
/// Largest snapshot that a node accepts.
pub(crate) const SNAPSHOT_SIZE_BYTES_MAX: u64 = 4 << 30;
/// Most entries of one Raft message. A leader sends fewer, and decoding this many takes little more
/// memory than the frame itself.
pub(crate) const ENTRIES_PER_MESSAGE_MAX: usize = 65_536;

/// Largest buffer of sent frames that a link keeps for the next ones. Only a peer that catches up
/// needs more.
pub(crate) const SPARE_FRAMES_SIZE_BYTES_MAX: usize = 128 * 1024;
/// Most bytes that wait to be sent to one peer. Beyond it the link is closed, and Raft continues
/// from what the peer has.
pub(crate) const QUEUED_SIZE_BYTES_MAX: usize = 32 << 20;
// A peer that catches up gets this much at once.
const _: () = assert!(
    QUEUED_SIZE_BYTES_MAX as u64 >= 2 * APPENDS_IN_FLIGHT_MAX as u64 * APPEND_SIZE_BYTES_MAX
);

/// Time limit for TCP connect, TLS and handshake with a peer.
pub(crate) const PEER_HANDSHAKE_TIME_MAX: Duration = Duration::from_secs(3);
/// Pause before a closed or refused link is opened again.
pub(crate) const REDIAL_PAUSE: Duration = Duration::from_millis(100);
/// A snapshot transfer is aborted after this time without progress.
pub(crate) const SNAPSHOT_SILENCE_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for the receiver to decode and confirm a complete snapshot.
pub(crate) const SNAPSHOT_TAKEN_TIME_MAX: Duration = Duration::from_secs(60);
/// A link is closed after unacknowledged bytes or probes of this age. Its host is gone.
pub(crate) const PEER_UNACKNOWLEDGED_TIME_MAX: Duration = Duration::from_secs(4);
/// Idle time before the kernel probes the other host, and between two probes. An acceptor sends
/// nothing on a link and would not notice a lost host otherwise.
pub(crate) const PEER_PROBE_PAUSE: Duration = Duration::from_secs(2);
/// Unanswered probes that close a link without unacknowledged bytes.
pub(crate) const PEER_PROBE_COUNT: u32 = 3;
/// Unauthenticated connections on the peer port. A new one displaces the oldest.
pub(crate) const UNAUTHENTICATED_PEER_COUNT_MAX: usize = 64;
// The reserve also covers links, snapshot connections and what every server needs.
const _: () = assert!(UNAUTHENTICATED_PEER_COUNT_MAX as u64 + 64 <= DESCRIPTOR_RESERVE_COUNT);
/// Most refusals logged per [`LOGGED_REFUSAL_TIME`].
pub(crate) const LOGGED_REFUSAL_COUNT_MAX: usize = 64;
/// Each refusal is logged once in this time.
pub(crate) const LOGGED_REFUSAL_TIME: Duration = Duration::from_secs(600);
