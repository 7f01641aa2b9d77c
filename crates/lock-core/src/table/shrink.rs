//! Frees the memory left behind by requests that have ended.
//!
//! The remaining requests are scattered over the pools, so the table moves them to the front and
//! truncates the pools. It does this in small steps, and serves requests in between. Shrinking
//! changes neither the lock state nor any deadline, so each replica can do it independently.

use core::time::Duration;

use crate::store::Store;
use crate::store::keys::SIZE_CLASS_COUNT;
use crate::time::Instant;

/// Shrinking isn't worth the work unless at least this much memory is unused.
const FREE_SIZE_BYTES_MIN: usize = 1 << 20;
/// How long half of the table's memory must stay unused before shrinking starts, unless memory is
/// low. The delay lets a bursty load keep its memory between bursts.
const SPARSE_TIME_MIN: Duration = Duration::from_secs(3);

/// Whether a table is shrinking, and which phase it has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shrinking {
    /// Neither shrinking nor counting down to it.
    No,
    /// Not shrinking yet, but at least half of the memory has been unused since this instant.
    Sparse(Instant),
    Nodes,
    /// Compacting the keys of this size class.
    Keys(usize),
    Buckets,
}

impl Shrinking {
    /// Starts shrinking if the store has been sparse for [`SPARSE_TIME_MIN`], or without that delay
    /// if memory is short. Has no effect while shrinking is already in progress.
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

    /// Cancels the countdown to shrinking if the store is no longer sparse. Call this regularly as
    /// requests arrive, because the table may fill and empty between calls to [`Self::review`].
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
