//! Reserves memory for future requests.
//!
//! The pools are grown in advance, before an acquire or a grant's first renewal needs the space. So
//! a request can be refused before memory runs out, and a release never has to grow a pool.

use super::shrink::Shrinking;
use crate::store::Store;
use crate::time::Instant;

/// Capacity is normally reserved for at least this many keys at a time, so that most requests don't
/// have to check the pools.
const KEY_COUNT_MIN: usize = 64;
/// Maximum number of keys that can be requested between two checks of the pools' capacity, unless a
/// caller reserves more at once. Each check adds hash buckets for those keys, so this limit keeps
/// the checks short.
const KEY_COUNT_PER_CHECK: usize = 256;

/// Decides when the memory of a store grows and shrinks.
#[derive(Debug)]
pub(super) struct Budget {
    /// How many more keys can be requested before the pools' capacity must be rechecked.
    room: usize,
    /// How many requests remain to be restored from a snapshot, or `usize::MAX` at other times.
    expected_count: usize,
    /// How many more bytes may be allocated. `None` means no limit, as in a replicated table.
    memory_left: Option<usize>,
    shrinking: Shrinking,
}

impl Budget {
    pub(super) const fn new() -> Self {
        Self { room: 0, expected_count: usize::MAX, memory_left: None, shrinking: Shrinking::No }
    }

    #[inline]
    pub(super) const fn set_memory_left(&mut self, bytes: Option<usize>) {
        self.memory_left = bytes;
    }

    /// Sets how many requests remain to be restored from a snapshot. Near the end of a restore,
    /// this count replaces [`KEY_COUNT_MIN`] as the smallest number of keys to reserve at a time.
    pub(super) const fn expect_at_most(&mut self, request_count: usize) {
        self.expected_count = request_count;
    }

    /// Claims capacity for a request, growing the pools if necessary. Returns `false` if there
    /// isn't enough memory. Without a memory limit, as on a replica, it always returns `true`.
    #[inline]
    pub(super) fn take_room(&mut self, store: &mut Store, key_count: usize) -> bool {
        if self.room < key_count && !self.find_room(store, key_count) {
            return false;
        }
        self.room = self.room.saturating_sub(key_count);
        true
    }

    #[cold]
    fn find_room(&mut self, store: &mut Store, key_count: usize) -> bool {
        let mut bytes_left = self.memory_left.unwrap_or(usize::MAX);
        let has_room = self.reserve(store, key_count, &mut bytes_left);
        self.memory_left = self.memory_left.and(Some(bytes_left));
        has_room || self.memory_left.is_none()
    }

    /// Tries to reserve capacity for `key_count` keys, allocating at most `bytes_left`. Returns
    /// whether they fit.
    #[inline]
    pub(super) fn reserve(
        &mut self,
        store: &mut Store,
        key_count: usize,
        bytes_left: &mut usize,
    ) -> bool {
        if self.room < key_count {
            self.make_room(
                store,
                key_count.max(KEY_COUNT_MIN.min(self.expected_count)),
                bytes_left,
            );
        }
        self.room >= key_count
    }

    #[cold]
    fn make_room(&mut self, store: &mut Store, key_count: usize, bytes_left: &mut usize) {
        self.shrinking.reset_unless_sparse(store);
        self.room = store.make_room(key_count, bytes_left).min(key_count.max(KEY_COUNT_PER_CHECK));
        store.grow_buckets(self.room, bytes_left);
    }

    /// Tries to allocate the array for long holds within the memory limit. Returns whether the
    /// array now exists.
    pub(super) fn reserve_long_holds(&mut self, store: &mut Store) -> bool {
        if !store.has_room_for_holds() {
            let mut bytes_left = self.memory_left.unwrap_or(usize::MAX);
            self.room = self.room.min(store.make_room_for_holds(&mut bytes_left));
            self.memory_left = self.memory_left.and(Some(bytes_left));
        }
        store.has_room_for_holds()
    }

    pub(super) fn give_back_room(&mut self, store: &mut Store) {
        store.keep_room(KEY_COUNT_MIN);
        self.room = 0;
    }

    /// Starts shrinking if enough memory has been unused for a while. The delay is skipped if the
    /// store is larger than `bytes_left`. See [`Shrinking::review`].
    pub(super) fn review(&mut self, store: &Store, bytes_left: usize, now: Instant) {
        self.shrinking.review(store, store.size_bytes() > bytes_left, now);
    }

    pub(super) const fn begin_shrinking(&mut self) {
        if !self.is_shrinking() {
            self.shrinking = Shrinking::Nodes;
        }
    }

    pub(super) const fn is_shrinking(&self) -> bool {
        !matches!(self.shrinking, Shrinking::No | Shrinking::Sparse(_))
    }

    /// If shrinking is in progress, processes about `slot_count` slots and returns `true`.
    pub(super) fn shrink(&mut self, store: &mut Store, slot_count: usize) -> bool {
        let is_shrinking = self.is_shrinking();
        if is_shrinking {
            self.shrinking.step(store, slot_count);
            self.give_back_room(store);
        }
        is_shrinking
    }
}
