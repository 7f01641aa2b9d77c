//! Room for requests that are still to come.
//!
//! The pools of the table grow only from here, and only for an acquire or the first renewal. So a
//! request is refused before it needs more memory than there is, and releases need none.

use super::shrink::Shrinking;
use crate::store::Store;
use crate::time::Instant;

/// Room is made for at least this many keys at once, so that it has to be checked rarely.
const KEY_COUNT_MIN: usize = 64;
/// Room is checked again after so many keys, and buckets are added for them. That bounds the time
/// which it takes.
const KEY_COUNT_PER_CHECK: usize = 256;

/// Decides when the memory of a store grows and shrinks.
#[derive(Debug)]
pub(super) struct Budget {
    /// The number of keys in further requests that certainly fit into the memory of all pools.
    room: usize,
    /// The most requests that are still to come. It is known only while the table is restored.
    expected_count: usize,
    /// How much more memory may be allocated. `None` if the table is replicated.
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

    /// Makes no room for more requests than these, unless it is asked to.
    pub(super) const fn expect_at_most(&mut self, request_count: usize) {
        self.expected_count = request_count;
    }

    /// Takes room for a request, which is made if there is not enough. Returns whether the request
    /// may go on. On a replica it always may.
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

    /// Returns whether there is room for `key_count` keys, after allocating at most `bytes_left`.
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

    /// Returns whether there is room for long holds, which is made if the limit allows it.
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

    /// Begins to shrink if that is due.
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

    /// Takes a step of about `slot_count` slots, if shrinking has begun. Returns whether it did.
    pub(super) fn shrink(&mut self, store: &mut Store, slot_count: usize) -> bool {
        let is_shrinking = self.is_shrinking();
        if is_shrinking {
            self.shrinking.step(store, slot_count);
            self.give_back_room(store);
        }
        is_shrinking
    }
}
