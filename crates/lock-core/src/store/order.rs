//! Keeps waiters ordered by enqueue time (`since`), then by arrival. All queues use the same order,
//! so two multi-key requests can never wait for each other.
//!
//! Nearly every new request has the latest enqueue time, and stays at the end of its queues. A
//! waiter that belongs further ahead finds its position through a
//! [search tree](super::search_tree). A queue's tree is built lazily, and only covers as much of
//! the front of the queue as searches have needed. So each waiter is inserted at most once, and a
//! queue that only grows at its end needs no tree.

use super::arrivals::Arrivals;
use super::keys::Keys;
use super::node::{NIL, Nodes, QUEUE, State};
use super::search_tree::{Gap, SearchTrees};

/// Keeps each queue sorted by enqueue time and arrival number. Both values are stored in a waiter's
/// proxy node.
#[derive(Debug)]
pub(super) struct Order {
    arrivals: Arrivals,
    trees: SearchTrees,
    /// An upper bound on the enqueue times of all waiters. It is only an optimisation, and may
    /// differ between replicas.
    since_max: u64,
    /// Number of waiters with a non-zero enqueue time.
    enqueue_time_count: u32,
}

impl Order {
    pub(crate) fn new(hash_seed: &[u8; 16]) -> Self {
        let trees = SearchTrees::new(hash_seed);
        Self { arrivals: Arrivals::new(), trees, since_max: 0, enqueue_time_count: 0 }
    }

    pub(crate) const fn arrivals(&self) -> &Arrivals {
        &self.arrivals
    }

    /// Whether any waiter has a non-zero enqueue time (`since`).
    pub(crate) const fn has_enqueue_times(&self) -> bool {
        self.enqueue_time_count > 0
    }

    /// Resets `since_max`, because future enqueue times may come from a clock that is behind the
    /// current one. Only call this when all waiters are being dropped.
    pub(crate) const fn forget_latest_since(&mut self) {
        self.since_max = 0;
    }

    /// See [`Arrivals::grow_buckets`].
    pub(crate) fn grow_buckets(&mut self, nodes: &mut Nodes, count: usize, bytes_left: &mut usize) {
        self.arrivals.grow_buckets(nodes, count, bytes_left);
    }

    /// See [`Arrivals::shrink_buckets`].
    pub(crate) fn shrink_buckets(&mut self, nodes: &mut Nodes, count_max: usize) -> bool {
        self.arrivals.shrink_buckets(nodes, count_max)
    }

    pub(crate) fn proxy_moved(&mut self, nodes: &mut Nodes, from: u32, to: u32) {
        self.arrivals.replace(nodes, nodes.get(to).number, from, to);
        SearchTrees::node_moved(nodes, from, to);
    }

    /// Returns the proxy node of the waiter with this arrival number, which must exist.
    #[inline(always)]
    pub(crate) fn proxy(&self, nodes: &Nodes, arrival: u64) -> u32 {
        self.arrivals.find(nodes, arrival).expect("every waiter has one")
    }

    pub(crate) fn since_of(&self, nodes: &Nodes, waiter: u32) -> u64 {
        nodes.get(self.tree_node(nodes, nodes.first_link(waiter))).since()
    }

    /// Moves a new request to the head of all its queues, if none of its keys is held and `since`
    /// is earlier than the enqueue time of every waiter there. Returns whether it was moved.
    #[inline]
    pub(crate) fn go_first(
        &self,
        nodes: &mut Nodes,
        keys: &mut Keys,
        request: u32,
        since: u64,
    ) -> bool {
        since < self.since_max && self.overtake_all(nodes, keys, request, since)
    }

    #[cold]
    fn overtake_all(&self, nodes: &mut Nodes, keys: &mut Keys, request: u32, since: u64) -> bool {
        let mut link = nodes.first_link(request);
        while link != NIL {
            let first = keys.first(nodes.get(link).key);
            if first != link && !self.yields_to(nodes, first, since) {
                return false;
            }
            link = nodes.next_link(link);
        }
        link = nodes.first_link(request);
        while link != NIL {
            let first = keys.first(nodes.get(link).key);
            move_before(nodes, keys, link, first);
            link = nodes.next_link(link);
        }
        true
    }

    /// Registers a new waiter, and moves it from the end of each queue to its sorted position.
    #[inline]
    pub(crate) fn add(
        &mut self,
        nodes: &mut Nodes,
        keys: &mut Keys,
        waiter: u32,
        proxy: u32,
        since: u64,
    ) {
        self.arrivals.insert(nodes, proxy);
        self.enqueue_time_count += u32::from(since > 0);
        if nodes.get(waiter).key_count > 1 {
            nodes.set_since_of_links(waiter, since);
        }
        if since >= self.since_max {
            self.since_max = since;
        } else {
            self.sort_into_queues(nodes, keys, waiter, since);
        }
    }

    /// Removes a waiter from the search trees and the arrival index. Must be called before the
    /// waiter is granted or leaves its queues.
    #[inline]
    pub(crate) fn remove(&mut self, nodes: &mut Nodes, waiter: u32, proxy: u32) {
        let node = nodes.get(proxy);
        self.enqueue_time_count -= u32::from(node.since() > 0);
        if node.is_in_tree() || nodes.get(waiter).key_count > 1 {
            self.leave_trees(nodes, waiter);
        }
        self.arrivals.remove(nodes, proxy);
    }

    #[inline(never)]
    fn leave_trees(&self, nodes: &mut Nodes, waiter: u32) {
        let mut link = nodes.first_link(waiter);
        while link != NIL {
            let index = self.tree_node(nodes, link);
            if nodes.get(index).is_in_tree() {
                self.trees.remove(nodes, index);
            }
            link = nodes.next_link(link);
        }
    }

    #[cold]
    fn sort_into_queues(&self, nodes: &mut Nodes, keys: &mut Keys, waiter: u32, since: u64) {
        let mut link = nodes.first_link(waiter);
        while link != NIL {
            let entry = nodes.get(link).key;
            let before = nodes.previous::<QUEUE>(keys.first(entry), link);
            if before != NIL && self.yields_to(nodes, before, since) {
                self.sort_into_queue(nodes, keys, entry, link, since);
            }
            link = nodes.next_link(link);
        }
    }

    /// Moves `member` from the end of its queue to its sorted position. The caller must have
    /// checked that it belongs ahead of at least one other waiter.
    fn sort_into_queue(
        &self,
        nodes: &mut Nodes,
        keys: &mut Keys,
        entry: u32,
        member: u32,
        since: u64,
    ) {
        let first = keys.first(entry);
        let first_waiter = first_waiter(nodes, first);
        let any = self.tree_node(nodes, first_waiter);
        let mut gap = SearchTrees::find_gap(nodes, any, since);
        let mut behind = match gap.before {
            NIL => first_waiter,
            before => nodes.next::<QUEUE>(first, member_of(nodes, before)),
        };

        // The tree only covers the front of the queue, so extend it up to the insertion point.
        while gap.is_at_end && !self.yields_to(nodes, behind, since) {
            let index = self.tree_node(nodes, behind);
            self.trees.insert(nodes, gap, index);
            gap = Gap::behind_last(index);
            behind = nodes.next::<QUEUE>(first, behind);
        }

        let index = self.tree_node(nodes, member);
        self.trees.insert(nodes, gap, index);
        move_before(nodes, keys, member, behind);
    }

    /// Whether a new request with the enqueue time `since` belongs ahead of `member` in its queue.
    fn yields_to(&self, nodes: &Nodes, member: u32, since: u64) -> bool {
        nodes.as_grant(member).is_none() && since < nodes.get(self.tree_node(nodes, member)).since()
    }

    /// Returns the node that represents a waiting `member` in its queue's search tree. A link node
    /// represents itself, and a single-key request is represented by its proxy.
    fn tree_node(&self, nodes: &Nodes, member: u32) -> u32 {
        let node = nodes.get(member);
        if node.state == State::Link {
            return member;
        }
        self.proxy(nodes, node.number)
    }

    /// Panics unless every queue is sorted, and its search tree covers a prefix of its waiters.
    pub(crate) fn check_invariants(&self, nodes: &Nodes, keys: &Keys) {
        let mut enqueue_time_count = 0;
        for entry in keys.indices() {
            let first = keys.first(entry);
            let mut member = first_waiter(nodes, first);
            self.check_tree(nodes, first, member);

            let mut before = (0, 0);
            while member != NIL {
                let waiter = nodes.request_of(member);
                let arrival = nodes.get(waiter).number;
                let since = nodes.get(self.proxy(nodes, arrival)).since();
                assert!(since == nodes.get(self.tree_node(nodes, member)).since());
                assert!(since <= self.since_max);
                assert!((since, arrival) > before, "a queue is out of order");
                before = (since, arrival);
                enqueue_time_count += u32::from(since > 0 && member == nodes.first_link(waiter));
                member = nodes.next::<QUEUE>(first, member);
            }
        }

        assert!(enqueue_time_count == self.enqueue_time_count);
    }

    fn check_tree(&self, nodes: &Nodes, first: u32, mut member: u32) {
        if member != NIL && nodes.get(self.tree_node(nodes, member)).is_in_tree() {
            self.trees.check_invariants(nodes, self.tree_node(nodes, member), &mut |index| {
                assert!(member_of(nodes, index) == member);
                member = nodes.next::<QUEUE>(first, member);
            });
        }
        while member != NIL {
            assert!(!nodes.get(self.tree_node(nodes, member)).is_in_tree());
            member = nodes.next::<QUEUE>(first, member);
        }
    }
}

fn move_before(nodes: &mut Nodes, keys: &mut Keys, member: u32, behind: u32) {
    if member != behind {
        let first = keys.first_mut(nodes.get(member).key);
        nodes.unlink::<QUEUE>(first, member);
        nodes.insert_before::<QUEUE>(first, behind, member);
    }
}

fn member_of(nodes: &Nodes, tree_node: u32) -> u32 {
    let node = nodes.get(tree_node);
    if node.state == State::Link { tree_node } else { node.key }
}

/// Returns the first member of a queue that is not its holder, or [`NIL`].
fn first_waiter(nodes: &Nodes, first: u32) -> u32 {
    if nodes.as_grant(first).is_some() { nodes.next::<QUEUE>(first, first) } else { first }
}

#[cfg(test)]
mod tests {
    use crate::store::Store;
    use crate::{Command, Instant, LockTable, Owner, SessionId, TableLimits};

    fn tree_size_after(table: &mut LockTable, sinces: impl IntoIterator<Item = u64>) -> usize {
        for since in sinces {
            let owner = Owner { session: SessionId::new(0, 0), request_id: 1 };
            let keys: &[&[u8]] = &[b"k"];
            let acquire =
                Command::Acquire { owner, wait_seconds: 9, lease_seconds: 9, keys, since };
            table.apply(acquire, Instant::from_nanos(0), &mut drop);
        }
        table.check_invariants();
        let Store { nodes, order, .. } = table.store();
        let proxies = (1..=table.waiter_count() as u64).map(|arrival| order.proxy(nodes, arrival));
        proxies.filter(|proxy| nodes.get(*proxy).is_in_tree()).count()
    }

    #[test]
    fn a_tree_has_only_the_waiters_that_a_search_has_passed() {
        let limits = TableLimits { key_count_max: 1, waiters_per_key_max: 1_000 };
        let mut table = LockTable::new([1; 16], limits);
        assert_eq!(tree_size_after(&mut table, (0..=100).map(|number| number * 10)), 0);
        assert_eq!(tree_size_after(&mut table, [1_000]), 0);
        assert_eq!(tree_size_after(&mut table, [35]), 4);
        assert_eq!(tree_size_after(&mut table, [5, 2_000]), 5);
        table.apply(Command::ClearWaiters, Instant::from_nanos(0), &mut drop);
        let since_max = table.store().order.since_max;
        assert_eq!(since_max, 0, "or every waiter of the next term is sorted in");
    }
}
