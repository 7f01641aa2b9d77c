//! An index of grants and waiters by owner (session and request id).
//!
//! This is a hash table in which each bucket is a ring, and an owner's entries stay in the order in
//! which they were added. Clients choose their own request ids, so the hash is keyed with a secret.
//! They may also reuse an id, so lookups stop at the first match instead of scanning every request
//! with that id.

use super::buckets::Buckets;
use super::keys::WARMED_KEY_COUNT;
use super::node::{NIL, Nodes, OWNER, State};
use crate::command::Owner;

/// A session's request ids that differ only in this many low bits map to neighbouring buckets.
/// Clients use sequential ids, so this reduces cache misses in a large table.
const NEIGHBOUR_BITS: u32 = 5;
/// Mixed into the seed, so that the hash doesn't multiply by 0 when a test uses an all-zero seed.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

#[derive(Clone, Copy, Debug)]
struct Hasher([u64; 2]);

impl Hasher {
    /// Hashes the session and request id with a 128-bit multiply whose halves are XORed together.
    #[inline]
    fn hash(self, Owner { session, request_id }: Owner) -> u32 {
        let left = u128::from(session.get() ^ self.0[0]);
        let product = left * u128::from(request_id >> NEIGHBOUR_BITS ^ self.0[1]);
        let folded = product as u64 ^ (product >> 64) as u64;
        (folded >> 32 ^ folded ^ request_id) as u32
    }

    /// Moves each member of the ring at `rest` into the bucket for its hash, preserving their
    /// order.
    fn rehash(self, nodes: &mut Nodes, buckets: &mut Buckets, mut rest: u32) {
        while rest != NIL {
            let index = rest;
            nodes.unlink::<OWNER>(&mut rest, index);
            nodes.push_back::<OWNER>(buckets.first_mut(self.hash(nodes.get(index).owner)), index);
        }
    }
}

#[derive(Debug)]
pub(crate) struct Owners {
    hasher: Hasher,
    /// Contains the proxy node of every waiter, and the grants. [Recent grants](super::recent) may
    /// not have been added yet.
    buckets: Buckets,
    count: usize,
}

impl Owners {
    pub(crate) fn new(hash_seed: &[u8; 16]) -> Self {
        let seed = u128::from_ne_bytes(*hash_seed);
        let hasher = Hasher([seed as u64 ^ GOLDEN_RATIO, (seed >> 64) as u64 ^ GOLDEN_RATIO]);
        Self { hasher, buckets: Buckets::new(), count: 0 }
    }

    /// See [`Buckets::presize`].
    pub(crate) fn presize(&mut self, count: usize, bytes_left: &mut usize) {
        assert!(self.count == 0);
        self.buckets.presize(count, bytes_left);
    }

    pub(crate) const fn size_bytes(&self) -> usize {
        self.buckets.size_bytes()
    }

    /// Adds enough hash buckets for `count` more entries, as far as `bytes_left` allows.
    pub(crate) fn grow_buckets(&mut self, nodes: &mut Nodes, count: usize, bytes_left: &mut usize) {
        let rehash = |buckets: &mut Buckets, first| self.hasher.rehash(nodes, buckets, first);
        self.buckets.grow(self.count + count, bytes_left, rehash);
    }

    /// See [`Buckets::shrink`].
    pub(crate) fn shrink_buckets(&mut self, nodes: &mut Nodes, count_max: usize) -> bool {
        let rehash = |buckets: &mut Buckets, first| self.hasher.rehash(nodes, buckets, first);
        self.buckets.shrink(self.count, count_max, rehash)
    }

    /// Adds a grant or a new waiter's proxy node. Grants must be added in token order.
    pub(crate) fn add(&mut self, nodes: &mut Nodes, index: u32) {
        self.count += 1;
        nodes.push_back::<OWNER>(self.first_mut(nodes.get(index).owner), index);
    }

    /// Prefetches the memory needed to add entries for the first [`WARMED_KEY_COUNT`] owners, like
    /// [`Keys::warm`].
    ///
    /// [`Keys::warm`]: super::keys::Keys::warm
    pub(crate) fn warm(&self, nodes: &Nodes, owners: impl Iterator<Item = Owner>) {
        let mut batch = [NIL; WARMED_KEY_COUNT];
        let hashes = batch.iter_mut().zip(owners).map(|(at, owner)| *at = self.hasher.hash(owner));
        let mut count = hashes.count();
        batch[..count].iter_mut().for_each(|at| *at = self.buckets.first(*at));
        for at in 0..core::mem::take(&mut count) {
            batch[count] = batch[at];
            count += usize::from(batch[at] != NIL);
        }
        // Load the first node of each bucket's ring, then the last. An insertion touches both.
        for _ in 0..2 {
            batch[..count].iter_mut().for_each(|at| *at = nodes.last::<OWNER>(*at));
        }
        core::hint::black_box(batch);
    }

    pub(crate) fn remove(&mut self, nodes: &mut Nodes, index: u32) {
        self.count -= 1;
        nodes.unlink::<OWNER>(self.first_mut(nodes.get(index).owner), index);
    }

    pub(crate) fn member_moved(&mut self, nodes: &mut Nodes, from: u32, to: u32) {
        nodes.relink::<OWNER>(self.first_mut(nodes.get(to).owner), from, to);
    }

    #[inline]
    fn first_mut(&mut self, owner: Owner) -> &mut u32 {
        self.buckets.first_mut(self.hasher.hash(owner))
    }

    /// Returns the owner's oldest indexed node that is in `state`.
    pub(crate) fn first(&self, nodes: &Nodes, owner: Owner, state: State) -> Option<u32> {
        let first = self.buckets.first(self.hasher.hash(owner));
        let mut at = first;
        while at != NIL && (nodes.get(at).owner != owner || nodes.get(at).state != state) {
            at = nodes.next::<OWNER>(first, at);
        }
        (at != NIL).then_some(at)
    }

    /// Returns the owner's indexed grant with this token, searching from newest to oldest.
    pub(crate) fn grant(&self, nodes: &Nodes, owner: Owner, token: u64) -> Option<u32> {
        let first = self.buckets.first(self.hasher.hash(owner));
        let is_match = |index: u32| {
            let node = nodes.get(index);
            node.owner == owner && node.number == token && node.state == State::Holding
        };
        let mut at = nodes.last::<OWNER>(first);
        while at != NIL && !is_match(at) {
            at = nodes.previous::<OWNER>(first, at);
        }
        (at != NIL).then_some(at)
    }

    /// Panics unless every node is in the right bucket. Returns the number of indexed nodes.
    pub(crate) fn check_invariants(&self, nodes: &Nodes) -> u32 {
        let mut count = 0;
        for first in self.buckets.firsts() {
            let mut at = *first;
            while at != NIL {
                let node = nodes.get(at);
                assert!(matches!(node.state, State::Holding | State::Proxy));
                assert!(self.buckets.first(self.hasher.hash(node.owner)) == *first);
                count += 1;
                at = nodes.next::<OWNER>(*first, at);
            }
        }
        assert!(count == self.count);
        count as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SessionId;
    use crate::store::node::Node;

    fn owner(request_id: u64) -> Owner {
        Owner { session: SessionId::new(3, 9), request_id }
    }

    #[test]
    fn buckets_grow_one_at_a_time_and_keep_the_order_of_each_owner() {
        let mut nodes = Nodes::new();
        let mut owners = Owners::new(&[7; 16]);
        for number in 1..200 {
            let mut node = Node::request(owner(number % 50), 0, 1, 1, 0);
            node.state = State::Holding;
            node.number = number;
            let index = nodes.insert(node);
            owners.grow_buckets(&mut nodes, 1, &mut { usize::MAX });
            owners.add(&mut nodes, index);
            assert_eq!(owners.grant(&nodes, owner(number % 50), number), Some(index));
            owners.check_invariants(&nodes);
        }
        assert!(owners.buckets.firsts().len() >= 199);
        for request_id in 0..50 {
            let mut last = 0;
            while let Some(grant) = owners.first(&nodes, owner(request_id), State::Holding) {
                assert!(nodes.get(grant).number > last, "the oldest comes first");
                last = nodes.get(grant).number;
                owners.remove(&mut nodes, grant);
                owners.shrink_buckets(&mut nodes, usize::MAX);
            }
            assert!(last > 0);
        }
        assert_eq!(owners.check_invariants(&nodes), 0);
    }
}
