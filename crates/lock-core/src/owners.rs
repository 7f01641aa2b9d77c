//! Finds grants and waiters by the request that they belong to.
//!
//! Requests are in buckets by a hash of their owner. Each bucket is a ring, so a grant costs only
//! the 4 bytes of its bucket. A new bucket takes its members from one old bucket (linear hashing),
//! so no request has to wait until all others are sorted again. Clients choose their request ids,
//! and may use one again. So the hash has a secret key, and no operation searches among requests
//! with equal ids for longer than it has to.

use alloc::vec;
use alloc::vec::Vec;

use crate::command::Owner;
use crate::growth::make_room;
use crate::node::{NIL, Nodes, OWNER, State};

const BUCKET_COUNT_MIN: usize = 16;
/// Keeps the factors of the hash away from 0 if a test has no random seed.
const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;

#[derive(Debug)]
pub(crate) struct Owners {
    keys: [u64; 2],
    /// The oldest member of each bucket: a grant, or the proxy of a waiter.
    buckets: Vec<u32>,
    count: usize,
}

impl Owners {
    pub(crate) fn new(hash_seed: &[u8; 16]) -> Self {
        let seed = u128::from_ne_bytes(*hash_seed);
        Self {
            keys: [seed as u64 ^ GOLDEN_RATIO, (seed >> 64) as u64 ^ GOLDEN_RATIO],
            buckets: vec![NIL; BUCKET_COUNT_MIN],
            count: 0,
        }
    }

    /// Makes buckets for this number of members at once. There must be no member yet.
    pub(crate) fn expect(&mut self, count: usize) {
        assert!(self.count == 0);
        self.buckets = vec![NIL; count.max(BUCKET_COUNT_MIN)];
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.buckets.capacity() * size_of::<u32>()
    }

    /// Returns how many more members can be added. Allocates at most `bytes_left` if those are
    /// fewer than `count`.
    pub(crate) fn make_room(&mut self, count: usize, bytes_left: &mut usize) -> usize {
        let free_count = self.buckets.len().saturating_sub(self.count);
        let more = count.saturating_sub(free_count);
        free_count + make_room(&mut self.buckets, more, bytes_left)
    }

    /// Adds a new grant, or the proxy of a new waiter.
    pub(crate) fn add(&mut self, nodes: &mut Nodes, index: u32) {
        self.count += 1;
        if self.count > self.buckets.len() {
            self.split_bucket(nodes);
        }
        let bucket = self.bucket_of(nodes.get(index).owner);
        nodes.push_back::<OWNER>(&mut self.buckets[bucket], index);
    }

    pub(crate) fn remove(&mut self, nodes: &mut Nodes, index: u32) {
        self.count -= 1;
        let bucket = self.bucket_of(nodes.get(index).owner);
        nodes.unlink::<OWNER>(&mut self.buckets[bucket], index);
    }

    /// Returns the owner's oldest member in this state.
    pub(crate) fn first(&self, nodes: &Nodes, owner: Owner, state: State) -> Option<u32> {
        let first = self.buckets[self.bucket_of(owner)];
        let mut at = first;
        while at != NIL && (nodes.get(at).owner != owner || nodes.get(at).state != state) {
            at = nodes.next::<OWNER>(first, at);
        }
        (at != NIL).then_some(at)
    }

    /// Returns the owner's grant with this token. The newest is found first.
    pub(crate) fn grant(&self, nodes: &Nodes, owner: Owner, token: u64) -> Option<u32> {
        let first = self.buckets[self.bucket_of(owner)];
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

    /// Adds a bucket, and moves the members into it that belong there.
    fn split_bucket(&mut self, nodes: &mut Nodes) {
        let count = self.buckets.len();
        // Its members were sorted without the highest bit of the new bucket's number.
        let old = count & !(1 << count.ilog2());
        let mut rest = core::mem::replace(&mut self.buckets[old], NIL);
        self.buckets.push(NIL);
        while rest != NIL {
            let index = rest;
            nodes.unlink::<OWNER>(&mut rest, index);
            let bucket = self.bucket_of(nodes.get(index).owner);
            nodes.push_back::<OWNER>(&mut self.buckets[bucket], index);
        }
    }

    fn bucket_of(&self, owner: Owner) -> usize {
        let mask = self.buckets.len().next_power_of_two() - 1;
        let bucket = self.hash(owner) as usize & mask;
        if bucket < self.buckets.len() { bucket } else { bucket & mask >> 1 }
    }

    /// Multiplies both numbers to 128 bits and folds the halves together.
    fn hash(&self, owner: Owner) -> u32 {
        let left = u128::from(owner.session.get() ^ self.keys[0]);
        let product = left * u128::from(owner.request_id ^ self.keys[1]);
        let folded = product as u64 ^ (product >> 64) as u64;
        (folded >> 32) as u32 ^ folded as u32
    }

    /// Panics unless every member is in its bucket. Returns their number.
    pub(crate) fn check_invariants(&self, nodes: &Nodes) -> u32 {
        let mut count = 0;
        for (bucket, first) in self.buckets.iter().enumerate() {
            let mut at = *first;
            while at != NIL {
                let node = nodes.get(at);
                assert!(matches!(node.state, State::Holding | State::Proxy));
                assert!(self.bucket_of(node.owner) == bucket);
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
    use crate::node::Node;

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
            owners.add(&mut nodes, index);
            assert_eq!(owners.grant(&nodes, owner(number % 50), number), Some(index));
            owners.check_invariants(&nodes);
        }
        assert_eq!(owners.buckets.len(), 199);
        for request_id in 0..50 {
            let mut last = 0;
            while let Some(grant) = owners.first(&nodes, owner(request_id), State::Holding) {
                assert!(nodes.get(grant).number > last, "the oldest comes first");
                last = nodes.get(grant).number;
                owners.remove(&mut nodes, grant);
            }
            assert!(last > 0);
        }
        assert_eq!(owners.check_invariants(&nodes), 0);
    }
}
