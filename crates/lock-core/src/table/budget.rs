//! Room for requests that are still to come.
//!
//! The pools of the table grow only from here, and only for an acquire or the first renewal. So a
//! request is refused before it needs more memory than there is, and releases need none.

use crate::command::RefusedReason;
use crate::table::{AdmitError, LockTable};

/// Room is made for at least this many keys at once, so that it has to be checked rarely.
const KEY_COUNT_MIN: usize = 64;
/// Room is checked again after so many keys, and buckets are added for them. That bounds the time
/// which it takes.
const KEY_COUNT_PER_CHECK: usize = 256;
/// A waiter takes two nodes, a set of n keys at most n + 2.
const NODE_COUNT_PER_KEY: usize = 2;

impl LockTable {
    /// Notes how much more memory the table may allocate. An acquire that needs more is refused.
    ///
    /// Replicas must all refuse the same requests, so a replicated table has no such limit. There,
    /// the leader checks the memory of all nodes before it proposes a request.
    #[inline]
    pub fn set_memory_left(&mut self, bytes: usize) {
        self.memory_left = Some(bytes);
    }

    /// Returns whether requests for `key_count` more keys fit into the table's memory. If they do
    /// not, allocates more, but at most `bytes_left`, which it reduces by what it has allocated.
    ///
    /// The requests may be of any kind, and need not follow at once.
    #[inline]
    pub fn reserve(&mut self, key_count: usize, bytes_left: &mut usize) -> bool {
        if self.room < key_count {
            self.make_room(key_count.max(KEY_COUNT_MIN.min(self.expected_count)), bytes_left);
        }
        self.room >= key_count
    }

    /// Returns whether the table has memory for long holds: 8 bytes for each node, from the first
    /// one on. If not, allocates it within the limit of [`LockTable::set_memory_left`].
    pub fn reserve_long_holds(&mut self) -> bool {
        if !self.holds.is_used() {
            let mut bytes_left = self.memory_left.unwrap_or(usize::MAX);
            let room = self.holds.make_room(&self.nodes, 0, &mut bytes_left) / NODE_COUNT_PER_KEY;
            self.room = self.room.min(room);
            self.memory_left = self.memory_left.and(Some(bytes_left));
        }
        self.holds.is_used()
    }

    /// Frees the room at the end of each pool, except that for a few requests.
    pub fn give_back_room(&mut self) {
        self.nodes.keep_room(NODE_COUNT_PER_KEY * KEY_COUNT_MIN);
        self.keys.keep_room(KEY_COUNT_MIN);
        self.holds.keep_room(&self.nodes, NODE_COUNT_PER_KEY * KEY_COUNT_MIN);
        self.room = 0;
    }

    /// Takes room for a request, which is made if there is not enough.
    #[inline]
    pub(crate) fn take_room(&mut self, key_count: usize) -> Result<(), AdmitError> {
        if self.room < key_count && !self.find_room(key_count) {
            return Err(AdmitError::Refused(RefusedReason::Memory));
        }
        self.room = self.room.saturating_sub(key_count);
        Ok(())
    }

    /// Returns whether the request may go on. On a replica it always may.
    #[cold]
    fn find_room(&mut self, key_count: usize) -> bool {
        let mut bytes_left = self.memory_left.unwrap_or(usize::MAX);
        let has_room = self.reserve(key_count, &mut bytes_left);
        self.memory_left = self.memory_left.and(Some(bytes_left));
        has_room || self.memory_left.is_none()
    }

    /// Counts the keys that fit into the memory of every pool, and lets pools grow if those are
    /// fewer than `key_count`.
    #[cold]
    fn make_room(&mut self, key_count: usize, bytes_left: &mut usize) {
        self.note_use();
        let node_count = NODE_COUNT_PER_KEY * key_count;
        let mut node_room = self.nodes.make_room(node_count, bytes_left);
        if self.holds.is_used() {
            node_room = node_room.min(self.holds.make_room(&self.nodes, node_count, bytes_left));
        }
        let room = self.keys.make_room(key_count, bytes_left).min(node_room / NODE_COUNT_PER_KEY);
        self.room = room.min(key_count.max(KEY_COUNT_PER_CHECK));
        self.keys.grow_buckets(self.room, bytes_left);
        self.owners.grow_buckets(&mut self.nodes, self.room, bytes_left);
        self.waiters.grow_buckets(&mut self.nodes, self.room, bytes_left);
    }
}
