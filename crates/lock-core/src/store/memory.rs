//! Growing, compacting and shrinking a store's pools and hash buckets. The caller decides when.

use super::Store;
use super::node::{Node, QUEUE, State};
use super::pool::Compacted;
use super::search_tree::SearchTrees;
use crate::command::Owner;

/// Worst-case nodes per requested key: a waiter needs 2 nodes for one key, or n + 2 for n > 1 keys.
const NODE_COUNT_PER_KEY: usize = 2;
/// In a compaction step's work budget, moving one entry counts as examining this many slots.
const SLOT_COUNT_PER_MOVE: usize = 4;

impl Store {
    /// Returns the memory allocated for all pools and hash buckets, including unused capacity.
    pub(crate) fn size_bytes(&self) -> usize {
        let indices = self.order.arrivals().size_bytes() + self.owners.size_bytes();
        self.nodes.size_bytes() + self.keys.size_bytes() + self.holds.size_bytes() + indices
    }

    /// Returns the memory taken up by the free slots of removed requests and keys.
    pub(crate) fn free_size_bytes(&self) -> usize {
        self.nodes.free_count() * size_of::<Node>() + self.keys.free_size_bytes()
    }

    /// Tries to reserve capacity in every pool for requests with `key_count` keys in total,
    /// allocating at most `bytes_left`. Returns how many keys' worth of requests are certain to
    /// fit.
    pub(crate) fn make_room(&mut self, key_count: usize, bytes_left: &mut usize) -> usize {
        let node_count = NODE_COUNT_PER_KEY * key_count;
        let mut node_room = self.nodes.make_room(node_count, bytes_left);
        if self.holds.is_used() {
            node_room = node_room.min(self.holds.make_room(&self.nodes, node_count, bytes_left));
        }
        self.keys.make_room(key_count, bytes_left).min(node_room / NODE_COUNT_PER_KEY)
    }

    pub(crate) const fn has_room_for_holds(&self) -> bool {
        self.holds.is_used()
    }

    /// Tries to allocate the array for long holds, which has an entry per node. Returns how many
    /// more keys can be requested before the array may need to grow.
    pub(crate) fn make_room_for_holds(&mut self, bytes_left: &mut usize) -> usize {
        self.holds.make_room(&self.nodes, 0, bytes_left) / NODE_COUNT_PER_KEY
    }

    /// Shrinks each pool's capacity beyond its last slot to at most what requests for `key_count`
    /// keys could need. Free slots are kept.
    pub(crate) fn keep_room(&mut self, key_count: usize) {
        self.nodes.keep_room(NODE_COUNT_PER_KEY * key_count);
        self.keys.keep_room(key_count);
        self.holds.keep_room(&self.nodes, NODE_COUNT_PER_KEY * key_count);
    }

    /// Adds enough hash buckets for `key_count` more keys and their requests, as far as
    /// `bytes_left` allows.
    pub(crate) fn grow_buckets(&mut self, key_count: usize, bytes_left: &mut usize) {
        self.keys.grow_buckets(key_count, bytes_left);
        self.owners.grow_buckets(&mut self.nodes, key_count, bytes_left);
        self.order.grow_buckets(&mut self.nodes, key_count, bytes_left);
    }

    /// Presizes an empty store's key and owner indexes, to avoid rehashing while it fills.
    pub(crate) fn presize(
        &mut self,
        key_count: usize,
        request_count: usize,
        mut bytes_left: usize,
    ) {
        self.keys.presize(key_count, &mut bytes_left);
        self.owners.presize(request_count, &mut bytes_left);
    }

    /// Prefetches parts of the key and owner indexes, to speed up adding the next batch of requests
    /// with these keys and owners.
    pub(crate) fn warm<'a>(
        &mut self,
        keys: impl Iterator<Item = &'a [u8]>,
        owners: impl Iterator<Item = Owner>,
    ) {
        // Index the previous batch of grants now, while their buckets are still in the CPU cache.
        self.index_all_grants();
        self.keys.warm(keys);
        self.owners.warm(&self.nodes, owners);
    }

    /// Removes up to `count_max` surplus buckets from each hash index. Returns `true` if no surplus
    /// remains.
    pub(crate) fn shrink_buckets(&mut self, count_max: usize) -> bool {
        !(self.keys.shrink_buckets(count_max)
            | self.owners.shrink_buckets(&mut self.nodes, count_max)
            | self.order.shrink_buckets(&mut self.nodes, count_max))
    }

    /// Compacts the node pool, examining about `slot_count` slots. Returns `true` when finished.
    pub(crate) fn compact_nodes(&mut self, mut slot_count: usize) -> bool {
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

    /// Compacts one size class of keys, examining about `slot_count` slots. Returns `true` when
    /// finished. Moving a key updates its whole queue, so a long queue can exceed that budget.
    pub(crate) fn compact_keys(&mut self, class: usize, mut slot_count: usize) -> bool {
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

    /// Updates all references to a node that compaction has moved.
    fn node_moved(&mut self, from: u32, to: u32) {
        let Node { state, key, key_count, number, .. } = *self.nodes.get(to);
        if state == State::Link || key_count == 1 {
            self.nodes.relink::<QUEUE>(self.keys.first_mut(key), from, to);
        } else if key_count > 1 {
            self.nodes.key_set_moved(to);
        }

        match state {
            State::Free => unreachable!("only nodes in use move"),
            State::Link => {
                self.nodes.link_moved(from, to);
                SearchTrees::node_moved(&mut self.nodes, from, to);
            }
            State::Proxy => {
                self.owners.member_moved(&mut self.nodes, from, to);
                self.order.proxy_moved(&mut self.nodes, from, to);
            }
            State::Waiting | State::Dropping => {
                self.sessions.waiter_moved(&mut self.nodes, from, to);
                let proxy = self.order.proxy(&self.nodes, number);
                self.nodes.get_mut(proxy).key = to;
            }
            State::Holding => {
                self.owners.member_moved(&mut self.nodes, from, to);
                if self.nodes.get(to).is_long_hold() {
                    self.holds.set(to, self.holds.get(from));
                }
            }
        }

        if !matches!(state, State::Link | State::Proxy) {
            self.timers.request_moved(&mut self.nodes, from, to);
        }
    }
}
