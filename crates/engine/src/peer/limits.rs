//! Limits of the peer protocol, with their units.

use ticketing_raft_log::limits::{APPEND_SIZE_BYTES_MAX, ENTRY_SIZE_BYTES_MAX};

/// Size of a frame's header: the payload size as a `u32`, then the frame type as a `u8`.
pub const FRAME_HEAD_SIZE_BYTES: usize = 5;
/// Largest payload of a Raft message or a snapshot chunk. An append message carries entries of up
/// to [`APPEND_SIZE_BYTES_MAX`] together, or one entry of up to [`ENTRY_SIZE_BYTES_MAX`].
pub(crate) const FRAME_SIZE_BYTES_MAX: usize = 3 << 20;
const _: () = {
    assert!(FRAME_SIZE_BYTES_MAX >= 2 * ENTRY_SIZE_BYTES_MAX);
    assert!(FRAME_SIZE_BYTES_MAX as u64 >= 2 * APPEND_SIZE_BYTES_MAX);
};
/// Largest payload of any frame other than a Raft message or a snapshot chunk. Such frames only
/// hold short lists of numbers.
pub(crate) const SMALL_FRAME_SIZE_BYTES_MAX: usize = 1 << 10;
/// While a node holds back its frames for a write to its state directory, it drops further messages
/// to a peer once this many bytes are queued.
pub(crate) const HELD_FRAMES_SIZE_BYTES_MAX: usize = 64 * 1024;
/// Entry data of at least this size can be sent from the log's memory instead of being copied.
pub(crate) const SHARED_DATA_SIZE_BYTES_MIN: usize = 2 << 10;
/// Maximum number of orphans (requests that have lost their client) in one report.
pub(crate) const ORPHANS_PER_REPORT_MAX: usize = 24;
// An orphan takes at most 34 bytes, and the rest of a report with orphans less than 100.
const _: () = assert!(ORPHANS_PER_REPORT_MAX * 34 + 100 <= SMALL_FRAME_SIZE_BYTES_MAX);
/// Payload size of the snapshot chunks that a node sends. The last chunk may be smaller.
pub const CHUNK_SIZE_BYTES: usize = 256 << 10;
/// Largest snapshot that a node accepts.
pub(crate) const SNAPSHOT_SIZE_BYTES_MAX: u64 = 4 << 30;
/// Maximum number of entries in one Raft message. A leader sends fewer, and decoding this many
/// takes only a few megabytes.
pub(crate) const ENTRIES_PER_MESSAGE_MAX: usize = 65_536;
