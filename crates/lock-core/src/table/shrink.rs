//! Giving back the memory of requests that have ended.
//!
//! The requests that are left lie anywhere in the pools. So the table moves them to the front and
//! cuts off the rest, in steps between which it serves requests. The state and the deadlines stay
//! the same, so each replica decides for itself.

use crate::store::keys::SIZE_CLASS_COUNT;
use crate::store::node::{Node, QUEUE, State};
use crate::store::pool::Compacted;
use crate::store::search_tree::SearchTrees;
use crate::table::LockTable;
use crate::table::shrinking::Shrinking;
use crate::time::Instant;

/// Less memory is not worth the work.
const FREE_SIZE_BYTES_MIN: usize = 1 << 20;
/// The slots that one step looks at. It bounds the time in which no request is served.
const SLOT_COUNT_PER_STEP: usize = 2_048;
/// Moving a slot takes as long as looking at so many.
const SLOT_COUNT_PER_MOVE: usize = 4;

impl LockTable {
    /// Takes a step of giving back memory, if that is due: when half of it has been unused for a
    /// few seconds, and at once if the table is larger than `bytes_left`, which it could still
    /// allocate. Does nothing during a snapshot.
    ///
    /// Returns whether it took a step. Then the places of [`LockTable::visit_keys`] and
    /// [`LockTable::visit_sessions`] may have changed, and the next step should follow soon.
    pub fn shrink_if_sparse(&mut self, bytes_left: usize, now: Instant) -> bool {
        let is_short = self.size_bytes() > bytes_left;
        self.shrinking = self.shrinking.review(self.is_sparse(), is_short, now);
        self.shrink_step(SLOT_COUNT_PER_STEP)
    }

    /// Takes a step of about `slot_count` slots, whether that is due or not. Returns whether more
    /// steps follow.
    pub fn shrink_by(&mut self, slot_count: usize) -> bool {
        self.shrinking = self.shrinking.review(true, true, self.clock);
        self.shrink_step(slot_count) && self.shrinking != Shrinking::No
    }

    /// Gives back all unused memory at once. Does nothing during a snapshot.
    pub fn shrink(&mut self) {
        while self.shrink_by(usize::MAX) {}
    }

    /// Returns the memory of all pools, used or not.
    pub fn size_bytes(&self) -> usize {
        let indices = self.waiters.size_bytes() + self.owners.size_bytes();
        self.nodes.size_bytes() + self.keys.size_bytes() + self.holds.size_bytes() + indices
    }

    /// Must be called now and then while requests arrive, because the table may fill and empty
    /// between two calls of [`LockTable::shrink_if_sparse`].
    pub(crate) fn note_use(&mut self) {
        if matches!(self.shrinking, Shrinking::Sparse(_)) && !self.is_sparse() {
            self.shrinking = Shrinking::No;
        }
    }

    fn is_sparse(&self) -> bool {
        let free_bytes = self.nodes.free_size_bytes() + self.keys.free_size_bytes();
        free_bytes >= FREE_SIZE_BYTES_MIN.max(self.size_bytes() / 2)
    }

    fn shrink_step(&mut self, slot_count: usize) -> bool {
        if self.export.is_some() {
            return false;
        }
        let next = match self.shrinking {
            Shrinking::No | Shrinking::Sparse(_) => return false,
            Shrinking::Nodes => self.compact_nodes(slot_count).then_some(Shrinking::Keys(0)),
            Shrinking::Keys(class) => {
                let is_last = class + 1 == SIZE_CLASS_COUNT;
                let next = if is_last { Shrinking::Buckets } else { Shrinking::Keys(class + 1) };
                self.compact_keys(class, slot_count).then_some(next)
            }
            Shrinking::Buckets => {
                let has_more = self.keys.shrink_buckets(slot_count)
                    | self.owners.shrink_buckets(&mut self.nodes, slot_count)
                    | self.waiters.shrink_buckets(&mut self.nodes, slot_count);
                (!has_more).then_some(Shrinking::No)
            }
        };
        self.shrinking = next.unwrap_or(self.shrinking);
        self.give_back_room();
        true
    }

    /// Returns whether it is done.
    fn compact_nodes(&mut self, mut slot_count: usize) -> bool {
        self.index_all_grants();
        while slot_count > 0 {
            slot_count = slot_count.saturating_sub(match self.nodes.compact() {
                Compacted::Done => return true,
                Compacted::Moved { from, to } => {
                    self.node_moved(from, to);
                    SLOT_COUNT_PER_MOVE
                }
                Compacted::Passed => 1,
            });
        }
        false
    }

    /// Returns whether it is done. A key moves with its whole queue, however long that is.
    fn compact_keys(&mut self, class: usize, mut slot_count: usize) -> bool {
        while slot_count > 0 {
            slot_count = slot_count.saturating_sub(match self.keys.compact(class) {
                Compacted::Done => return true,
                Compacted::Moved { to, .. } => {
                    self.nodes.set_key_of_queue(self.keys.first(to), to);
                    SLOT_COUNT_PER_MOVE + self.keys.member_count(to) as usize
                }
                Compacted::Passed => 1,
            });
        }
        false
    }

    /// Corrects all that points to a node.
    fn node_moved(&mut self, from: u32, to: u32) {
        let Node { state, key, key_count, number, .. } = *self.nodes.get(to);
        if state == State::Link || key_count == 1 {
            self.nodes.relink::<QUEUE>(self.keys.first_mut(key), from, to);
        } else if key_count > 1 {
            self.nodes.set_moved(to);
        }
        match state {
            State::Free => unreachable!("only nodes in use move"),
            State::Link => self.nodes.link_moved(from, to),
            State::Proxy => {
                self.owners.member_moved(&mut self.nodes, from, to);
                self.waiters.replace(&mut self.nodes, number, from, to);
            }
            State::Waiting | State::Dropping => {
                self.sessions.waiter_moved(&mut self.nodes, from, to);
                let proxy = self.find_proxy(number).expect("every waiter has one");
                self.nodes.get_mut(proxy).key = to;
            }
            State::Holding => {
                self.owners.member_moved(&mut self.nodes, from, to);
                if self.nodes.get(to).is_long_hold() {
                    self.holds.set(to, self.holds.get(from));
                }
            }
        }
        if matches!(state, State::Link | State::Proxy) {
            SearchTrees::node_moved(&mut self.nodes, from, to);
        } else {
            self.timers.request_moved(&mut self.nodes, from, to);
        }
    }
}
