//! The binary format of a snapshot.
//!
//! All integers are unsigned and big-endian. The header has 44 bytes: format u32 · key limit u32 ·
//! limit of waiters per key u32 · newest token u64 · newest arrival u64 · history u64 · grant
//! count u32 · waiter count u32. One record follows for each grant and waiter: token or arrival u64
//! · session u64 · request id u64 · wait u8 (0 for a grant) · lease u8 · key count u8 · key count ×
//! (size u8 · key). In the canonical form, grants come first, ordered by token, then waiters,
//! ordered by arrival. Deadlines, hashes and memory locations are local to a process and not part
//! of it.
//!
//! Format 1 is used if every waiter's enqueue time (`since`) is 0 and there are no long holds, so
//! that older versions without these features can read every state that they support. Otherwise the
//! format is 2, in which each waiter's record ends with its `since` u64. A long hold's record has
//! 128 added to its key count, and ends with its renewal count u16.
//!
//! In a timed snapshot, each record is followed by the time left on its lease or wait and, for a
//! long hold, the time since its grant. Both are u64 nanoseconds.

pub(crate) mod decode;
pub(crate) mod encode;
pub(crate) mod export;

use crate::command::TableLimits;
use crate::limits::{KEY_SIZE_BYTES_MAX, SET_KEY_COUNT_MAX};
use crate::store::Store;

pub(crate) const HEADER_SIZE_BYTES: usize = 44;
/// Size of the fixed fields that precede a record's keys.
pub(crate) const RECORD_HEAD_SIZE_BYTES: usize = 27;
/// Size of the smallest record, which has a single one-byte key.
pub(crate) const RECORD_SIZE_BYTES_MIN: usize = RECORD_HEAD_SIZE_BYTES + 2;
/// Size of the parts that every timed record has besides its keys: fixed fields and time left.
pub(crate) const RECORD_SIZE_BYTES_WITHOUT_KEYS: usize = RECORD_HEAD_SIZE_BYTES + 8;
/// Extra size of a long hold's timed record: its renewal count and the time since its grant.
pub(crate) const HOLD_SIZE_BYTES: usize = 2 + 8;
/// Size of the largest record: a timed long hold with the maximum number and length of keys. A
/// waiter's extra field (`since`) is smaller than a long hold's extra fields.
pub(crate) const RECORD_SIZE_BYTES_MAX: usize =
    RECORD_SIZE_BYTES_WITHOUT_KEYS + SET_KEY_COUNT_MAX * (1 + KEY_SIZE_BYTES_MAX) + HOLD_SIZE_BYTES;
/// Set in a record's key count to mark the record as a long hold.
const LONG_HOLD_BIT: u8 = 0x80;

/// The format version, which is the first field of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Format {
    Plain = 1,
    /// Adds long holds and the enqueue times of waiters.
    Extended = 2,
}

impl Format {
    /// Returns the oldest format that can represent every request in `store`.
    pub(crate) fn of(store: &Store) -> Self {
        if store.has_enqueue_times() || store.hold_count() > 0 {
            Self::Extended
        } else {
            Self::Plain
        }
    }
}

/// Whether a snapshot includes the time left on each lease and wait. Either way,
/// [`crate::LockTable::decode_stored`] accepts the records in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stored {
    /// Each record is followed by the time left on its lease or wait. Written by
    /// [`crate::LockTable::save`] and [`crate::LockTable::begin_timed_snapshot`].
    Timed,
    /// The time left isn't stored, so leases and waits restart in full after a restore.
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
