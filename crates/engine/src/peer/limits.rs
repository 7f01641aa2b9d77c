//! Limits of the peer protocol, with their units.

use crate::limits::EARLIER_PROCESS_COUNT_MAX;
use ticketing_raft_log::limits::{APPEND_SIZE_BYTES_MAX, ENTRY_SIZE_BYTES_MAX};

/// Size u32 and type u8 before every payload.
pub const FRAME_HEAD_SIZE_BYTES: usize = 5;
/// Largest payload of a Raft message or a snapshot chunk. An append message carries entries of up
/// to [`APPEND_SIZE_BYTES_MAX`] together, or one entry of up to [`ENTRY_SIZE_BYTES_MAX`].
pub(crate) const FRAME_SIZE_BYTES_MAX: usize = 3 << 20;
const _: () = {
    assert!(FRAME_SIZE_BYTES_MAX >= 2 * ENTRY_SIZE_BYTES_MAX);
    assert!(FRAME_SIZE_BYTES_MAX as u64 >= 2 * APPEND_SIZE_BYTES_MAX);
};
/// Largest payload of all other messages. They hold a few numbers per slot.
pub(crate) const SMALL_FRAME_SIZE_BYTES_MAX: usize = 1 << 10;
/// Most bytes for one peer that wait for the state directory. Further messages are dropped.
pub(crate) const HELD_FRAMES_SIZE_BYTES_MAX: usize = 64 * 1024;
/// The data of an entry is not copied into a frame from this size on.
pub(crate) const SHARED_DATA_SIZE_BYTES_MIN: usize = 2 << 10;
/// Most orphans in one report.
pub(crate) const ORPHANS_PER_REPORT_MAX: usize = 24;
// Each takes at most 34 bytes, and the rest of the report less than 100.
const _: () = assert!(ORPHANS_PER_REPORT_MAX * 34 + 100 <= SMALL_FRAME_SIZE_BYTES_MAX);
const _: () = assert!(EARLIER_PROCESS_COUNT_MAX * 8 + 48 <= SMALL_FRAME_SIZE_BYTES_MAX);
/// Payload size of a snapshot chunk.
pub const CHUNK_SIZE_BYTES: usize = 256 << 10;
/// Largest snapshot that a node accepts.
pub(crate) const SNAPSHOT_SIZE_BYTES_MAX: u64 = 4 << 30;
/// Most entries of one Raft message. A leader sends fewer, and decoding this many takes little more
/// memory than the frame itself.
pub(crate) const ENTRIES_PER_MESSAGE_MAX: usize = 65_536;
