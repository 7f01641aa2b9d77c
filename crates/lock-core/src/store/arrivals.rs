//! Finds a waiter's proxy (the node that represents it in indexes) by its arrival number.

use super::buckets::Buckets;
use super::node::{NIL, Nodes};

#[derive(Debug)]
pub(crate) struct Arrivals {
    buckets: Buckets,
    count: usize,
}

impl Arrivals {
    pub(crate) fn new() -> Self {
        Self { buckets: Buckets::new(), count: 0 }
    }

    /// Returns the number of waiters.
    pub(crate) const fn count(&self) -> usize {
        self.count
    }

    pub(crate) const fn size_bytes(&self) -> usize {
        self.buckets.size_bytes()
    }

    /// Adds enough hash buckets for `count` more waiters, as far as `bytes_left` allows.
    pub(crate) fn grow_buckets(&mut self, nodes: &mut Nodes, count: usize, bytes_left: &mut usize) {
        let rehash = |buckets: &mut Buckets, first| rehash(nodes, buckets, first);
        self.buckets.grow(self.count + count, bytes_left, rehash);
    }

    /// See [`Buckets::shrink`].
    pub(crate) fn shrink_buckets(&mut self, nodes: &mut Nodes, count_max: usize) -> bool {
        self.buckets.shrink(self.count, count_max, |buckets, first| rehash(nodes, buckets, first))
    }

    pub(crate) fn find(&self, nodes: &Nodes, arrival: u64) -> Option<u32> {
        let mut proxy = self.buckets.first(hash(arrival));
        while proxy != NIL && nodes.get(proxy).number != arrival {
            proxy = nodes.get(proxy).next_in_bucket();
        }
        (proxy != NIL).then_some(proxy)
    }

    pub(crate) fn insert(&mut self, nodes: &mut Nodes, proxy: u32) {
        rehash(nodes, &mut self.buckets, proxy);
        self.count += 1;
    }

    pub(crate) fn remove(&mut self, nodes: &mut Nodes, proxy: u32) {
        let node = nodes.get(proxy);
        self.replace(nodes, node.number, proxy, node.next_in_bucket());
        self.count -= 1;
    }

    /// Replaces the reference to `old` with `new` in the bucket chain for `arrival`.
    pub(crate) fn replace(&mut self, nodes: &mut Nodes, arrival: u64, old: u32, new: u32) {
        let mut link = self.buckets.first_mut(hash(arrival));
        while *link != old {
            let proxy = *link;
            link = nodes.get_mut(proxy).next_in_bucket_mut();
        }
        *link = new;
    }
}

/// Inserts each node of the chain that starts at `proxy` into the bucket for its arrival number.
fn rehash(nodes: &mut Nodes, buckets: &mut Buckets, mut proxy: u32) {
    while proxy != NIL {
        let node = nodes.get_mut(proxy);
        let before = core::mem::replace(buckets.first_mut(hash(node.number)), proxy);
        proxy = core::mem::replace(node.next_in_bucket_mut(), before);
    }
}

/// Arrival numbers are consecutive and not chosen by clients, so multiplying is enough to spread
/// them.
const fn hash(arrival: u64) -> u32 {
    (arrival.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as u32
}
