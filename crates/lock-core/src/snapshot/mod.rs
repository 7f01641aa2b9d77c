//! The bytes of a snapshot.
//!
//! All integers are unsigned and big-endian. The header has 44 bytes: format u32 · key limit u32 ·
//! limit of waiters per key u32 · newest token u64 · newest arrival u64 · history u64 · grant
//! count u32 · waiter count u32. One record follows for each grant and waiter: token or arrival u64
//! · session u64 · request id u64 · wait u8 (0 for a grant) · lease u8 · key count u8 · key count ×
//! (size u8 · key). In the canonical form, grants come first, ordered by token, then waiters,
//! ordered by arrival. Deadlines, hashes and memory locations are local to a process and not part
//! of it.
//!
//! The format is 1 if the since of every waiter is 0 and no grant is a long hold, so programs that
//! know neither can read every state that they can share. Otherwise it is 2. There each waiter's
//! record ends with its since u64. A long hold's has 128 added to its key count, and ends with the
//! count of its renewals u16.
//!
//! The timed form has 8 more bytes after each record: the time left in nanoseconds. A long hold has
//! 8 further ones: the time since its grant.

pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod export;

use crate::command::TableLimits;
use crate::limits::{KEY_SIZE_BYTES_MAX, SET_KEY_COUNT_MAX};
use crate::store::Store;

pub(crate) const HEADER_SIZE_BYTES: usize = 44;
/// What a record has before its keys.
pub(crate) const RECORD_HEAD_SIZE_BYTES: usize = 27;
/// A record with one key of one byte.
pub(crate) const RECORD_SIZE_BYTES_MIN: usize = RECORD_HEAD_SIZE_BYTES + 2;
/// A record without its keys, and its time left.
pub(crate) const RECORD_SIZE_BYTES_WITHOUT_KEYS: usize = RECORD_HEAD_SIZE_BYTES + 8;
/// What a long hold has beyond that: its count, and the time since its grant.
pub(crate) const HOLD_SIZE_BYTES: usize = 2 + 8;
/// A long hold's record with the most and the longest keys. A waiter's since is shorter.
pub(crate) const RECORD_SIZE_BYTES_MAX: usize =
    RECORD_SIZE_BYTES_WITHOUT_KEYS + SET_KEY_COUNT_MAX * (1 + KEY_SIZE_BYTES_MAX) + HOLD_SIZE_BYTES;
/// Marks the key count of a long hold.
const LONG_HOLD_BIT: u8 = 0x80;

/// The first number of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Format {
    Plain = 1,
    /// With the since of waiters, and with long holds.
    Extended = 2,
}

impl Format {
    /// The earliest format that can hold these requests.
    pub(crate) fn of(store: &Store) -> Self {
        if store.has_enqueue_times() || store.hold_count() > 0 {
            Self::Extended
        } else {
            Self::Plain
        }
    }
}

/// The forms in which a table is stored. The records may be in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stored {
    /// Each record is followed by the time that it has left, as [`crate::LockTable::save`] and
    /// [`crate::LockTable::begin_timed_snapshot`] write it.
    Timed,
    /// Leases and waits start again.
    Untimed,
}

#[derive(Debug)]
pub(crate) struct Header {
    pub(crate) format: Format,
    pub(crate) limits: TableLimits,
    pub(crate) token_last: u64,
    pub(crate) arrival_last: u64,
    pub(crate) history: u64,
    pub(crate) grant_count: usize,
    pub(crate) waiter_count: usize,
}
