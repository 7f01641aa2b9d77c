//! Giving back the memory of requests that have ended.
//!
//! The requests that are left lie anywhere in the pools. So the table moves them to the front and
//! cuts off the rest, in steps between which it serves requests. The state and the deadlines stay
//! the same, so each replica decides for itself.

use core::time::Duration;

use crate::store::Store;
use crate::store::keys::SIZE_CLASS_COUNT;
use crate::time::Instant;

/// Less memory is not worth the work.
const FREE_SIZE_BYTES_MIN: usize = 1 << 20;
/// Half of the table's memory must have been unused for so long, unless memory is short. So a load
/// that comes in waves keeps its memory.
const SPARSE_TIME_MIN: Duration = Duration::from_secs(3);

/// Whether a table gives back its memory, and how far it has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shrinking {
    /// It uses its memory.
    No,
    /// Much of its memory has been unused since then.
    Sparse(Instant),
    Nodes,
    /// The keys of this size class.
    Keys(usize),
    Buckets,
}

impl Shrinking {
    /// Begins if that is due. Shrinking that has begun goes on.
    pub(super) fn review(&mut self, store: &Store, is_short: bool, now: Instant) {
        let since = match *self {
            Self::No => now,
            Self::Sparse(since) => since,
            Self::Nodes | Self::Keys(_) | Self::Buckets => return,
        };
        *self = match (is_sparse(store), is_short || since.until(now) >= SPARSE_TIME_MIN) {
            (false, _) => Self::No,
            (true, false) => Self::Sparse(since),
            (true, true) => Self::Nodes,
        };
    }

    /// Must be called now and then while requests arrive, because the table may fill and empty
    /// between two reviews.
    pub(super) fn reset_unless_sparse(&mut self, store: &Store) {
        if matches!(self, Self::Sparse(_)) && !is_sparse(store) {
            *self = Self::No;
        }
    }

    pub(super) fn step(&mut self, store: &mut Store, slot_count: usize) {
        let (is_done, next) = match *self {
            Self::No | Self::Sparse(_) => return,
            Self::Nodes => (store.compact_nodes(slot_count), Self::Keys(0)),
            Self::Keys(class) => {
                let is_last = class + 1 == SIZE_CLASS_COUNT;
                let next = if is_last { Self::Buckets } else { Self::Keys(class + 1) };
                (store.compact_keys(class, slot_count), next)
            }
            Self::Buckets => (store.shrink_buckets(slot_count), Self::No),
        };
        if is_done {
            *self = next;
        }
    }
}

fn is_sparse(store: &Store) -> bool {
    store.free_size_bytes() >= FREE_SIZE_BYTES_MIN.max(store.size_bytes() / 2)
}
