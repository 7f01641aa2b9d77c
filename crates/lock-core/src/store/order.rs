//! The order of waiters: by their since, then by arrival. It is the same in all queues, so two sets
//! never wait for each other.
//!
//! Nearly every request has the latest since, and stays at the end of its queues. Any other finds
//! its place through a [search tree](crate::store::search_tree). A queue's tree has only its first
//! waiters, as many as searches have needed. So each waiter is added at most once, and a queue that
//! only grows at its end pays nothing.

use crate::store::node::{NIL, QUEUE, State};
use crate::store::search_tree::{Gap, SearchTrees};
use crate::table::LockTable;

impl LockTable {
    pub(crate) fn since_of(&self, waiter: u32) -> u64 {
        self.nodes.get(self.tree_node(self.nodes.first_link(waiter))).since()
    }

    /// Moves a request that was just admitted to the head of all its queues, if it belongs there
    /// and none of its keys is held. Returns whether it did.
    #[inline]
    pub(crate) fn go_first(&mut self, request: u32, since: u64) -> bool {
        since < self.since_max && self.overtake_all(request, since)
    }

    #[cold]
    fn overtake_all(&mut self, request: u32, since: u64) -> bool {
        let mut link = self.nodes.first_link(request);
        while link != NIL {
            let first = self.keys.first(self.nodes.get(link).key);
            if first != link && !self.yields_to(first, since) {
                return false;
            }
            link = self.nodes.next_link(link);
        }
        link = self.nodes.first_link(request);
        while link != NIL {
            self.move_before(link, self.keys.first(self.nodes.get(link).key));
            link = self.nodes.next_link(link);
        }
        true
    }

    /// Moves the newest waiter from the end of its queues to its place in each.
    #[inline]
    pub(crate) fn take_place(&mut self, waiter: u32, since: u64) {
        self.dated_count += u32::from(since > 0);
        if self.nodes.get(waiter).key_count > 1 {
            self.nodes.set_since_of_links(waiter, since);
        }
        if since >= self.since_max {
            self.since_max = since;
        } else {
            self.sort_in(waiter, since);
        }
    }

    /// Must be called before a waiter is granted or leaves its queues.
    #[inline]
    pub(crate) fn give_up_place(&mut self, waiter: u32, proxy: u32) {
        let node = self.nodes.get(proxy);
        self.dated_count -= u32::from(node.since() > 0);
        if node.is_in_tree() || self.nodes.get(waiter).key_count > 1 {
            self.leave_trees(waiter);
        }
    }

    #[inline(never)]
    fn leave_trees(&mut self, waiter: u32) {
        let mut link = self.nodes.first_link(waiter);
        while link != NIL {
            let index = self.tree_node(link);
            if self.nodes.get(index).is_in_tree() {
                self.trees.remove(&mut self.nodes, index);
            }
            link = self.nodes.next_link(link);
        }
    }

    #[cold]
    fn sort_in(&mut self, waiter: u32, since: u64) {
        let mut link = self.nodes.first_link(waiter);
        while link != NIL {
            let entry = self.nodes.get(link).key;
            let before = self.nodes.previous::<QUEUE>(self.keys.first(entry), link);
            if before != NIL && self.yields_to(before, since) {
                self.sort_into_queue(entry, link, since);
            }
            link = self.nodes.next_link(link);
        }
    }

    /// Sorts in the last member of a queue, which belongs before another waiter.
    fn sort_into_queue(&mut self, entry: u32, member: u32, since: u64) {
        let first = self.keys.first(entry);
        let first_waiter = self.first_waiter(entry);
        let any = self.tree_node(first_waiter);
        let mut gap = SearchTrees::find_gap(&mut self.nodes, any, since);
        let mut behind = match gap.before {
            NIL => first_waiter,
            before => self.nodes.next::<QUEUE>(first, self.member_of(before)),
        };
        // The waiters between the end of the tree and the place join the tree.
        while gap.is_at_end && !self.yields_to(behind, since) {
            let index = self.tree_node(behind);
            self.trees.insert(&mut self.nodes, gap, index);
            gap = Gap::behind_last(index);
            behind = self.nodes.next::<QUEUE>(first, behind);
        }
        let index = self.tree_node(member);
        self.trees.insert(&mut self.nodes, gap, index);
        self.move_before(member, behind);
    }

    /// Whether a new request with this since belongs before a member of a queue.
    fn yields_to(&self, member: u32, since: u64) -> bool {
        let is_holder = self.nodes.get(self.nodes.request_of(member)).state == State::Holding;
        !is_holder && since < self.nodes.get(self.tree_node(member)).since()
    }

    fn move_before(&mut self, member: u32, behind: u32) {
        if member != behind {
            let first = self.keys.first_mut(self.nodes.get(member).key);
            self.nodes.unlink::<QUEUE>(first, member);
            self.nodes.insert_before::<QUEUE>(first, behind, member);
        }
    }

    /// Returns the first member of a queue that is not its holder, or [`NIL`].
    fn first_waiter(&self, entry: u32) -> u32 {
        let first = self.keys.first(entry);
        if self.holder(entry).is_some() { self.nodes.next::<QUEUE>(first, first) } else { first }
    }

    /// Returns the node that stands for a waiting member in the tree of its queue: the link itself,
    /// or the proxy of a request for one key.
    fn tree_node(&self, member: u32) -> u32 {
        let node = self.nodes.get(member);
        if node.state == State::Link {
            return member;
        }
        self.find_proxy(node.number).expect("every waiter has one")
    }

    fn member_of(&self, tree_node: u32) -> u32 {
        let node = self.nodes.get(tree_node);
        if node.state == State::Link { tree_node } else { node.key }
    }

    /// Panics unless the waiters of every queue are in order, and its tree has the first of them.
    pub(crate) fn check_order(&self) {
        let mut dated_count = 0;
        for entry in self.keys.indices() {
            let (first, mut member) = (self.keys.first(entry), self.first_waiter(entry));
            self.check_tree(first, member);
            let mut before = (0, 0);
            while member != NIL {
                let waiter = self.nodes.request_of(member);
                let arrival = self.nodes.get(waiter).number;
                let since = self.nodes.get(self.find_proxy(arrival).expect("has one")).since();
                assert!(since == self.nodes.get(self.tree_node(member)).since());
                assert!(since <= self.since_max);
                assert!((since, arrival) > before, "a queue is out of order");
                before = (since, arrival);
                dated_count += u32::from(since > 0 && member == self.nodes.first_link(waiter));
                member = self.nodes.next::<QUEUE>(first, member);
            }
        }
        assert!(dated_count == self.dated_count);
    }

    fn check_tree(&self, first: u32, mut member: u32) {
        if member != NIL && self.nodes.get(self.tree_node(member)).is_in_tree() {
            self.trees.check_invariants(&self.nodes, self.tree_node(member), &mut |index| {
                assert!(self.member_of(index) == member);
                member = self.nodes.next::<QUEUE>(first, member);
            });
        }
        while member != NIL {
            assert!(!self.nodes.get(self.tree_node(member)).is_in_tree());
            member = self.nodes.next::<QUEUE>(first, member);
        }
    }
}

#[cfg(test)]
mod tests {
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
        let proxies = (1..=table.arrival_last).filter_map(|arrival| table.find_proxy(arrival));
        proxies.filter(|proxy| table.nodes.get(*proxy).is_in_tree()).count()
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
        assert_eq!(table.since_max, 0, "or every waiter of the next term is sorted in");
    }
}
