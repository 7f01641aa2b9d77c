//! Consistency checks for tests and simulation.

use super::Store;
use super::node::{NIL, QUEUE, State};

impl Store {
    /// Panics unless nodes, keys and indexes agree with each other.
    pub(crate) fn check_invariants(&self) {
        let queue_sizes = self.keys.indices().map(|entry| self.check_queue_invariants(entry));
        let link_count: u32 = queue_sizes.sum();
        let (single_count, set_count) = self.check_requests();
        let request_count = single_count + set_count;
        assert!(self.timers.check_invariants(&self.nodes) == request_count);
        assert!(self.timers.holds(&self.nodes).count() == self.holds.count());
        assert!(self.owners.check_invariants(&self.nodes) + self.check_recent() == request_count);
        assert!(self.sessions.check_invariants(&self.nodes) == self.waiter_count() as u32);
        assert!(self.grant_count + self.waiter_count() as u32 == request_count);
        // Every node is a queue member, a multi-key request's own node, or a waiter's proxy.
        assert!(self.nodes.count() == link_count + set_count + self.waiter_count() as u32);
        self.order.check_invariants(&self.nodes, &self.keys);
        self.nodes.check_invariants();
        self.keys.check_invariants();
    }

    /// Checks the recent grants, which aren't in the owner index yet, and returns their number.
    fn check_recent(&self) -> u32 {
        let is_recent = |index: &u32| {
            let node = self.nodes.get(*index);
            let is_recent = node.state == State::Holding && self.recent.has(node.number);
            assert!(!is_recent || self.recent.find(&self.nodes, node.number) == Some(*index));
            is_recent
        };
        (0..self.nodes.slot_count()).filter(is_recent).count() as u32
    }

    fn check_queue_invariants(&self, entry: u32) -> u32 {
        let first = self.keys.first(entry);
        let mut count = 0;
        let mut link = first;
        while link != NIL {
            assert!(self.nodes.get(link).key == entry);
            let request = self.nodes.get(self.nodes.request_of(link));
            match request.state {
                State::Holding => assert!(link == first),
                State::Waiting => {}
                State::Free | State::Link | State::Proxy | State::Dropping => {
                    panic!("not a member of a queue")
                }
            }
            count += 1;
            link = self.nodes.next::<QUEUE>(first, link);
        }

        assert!(count > 0);
        assert!(count == self.keys.member_count(entry));
        count
    }

    /// Checks every request, and returns the numbers of single-key and multi-key requests.
    fn check_requests(&self) -> (u32, u32) {
        let mut single_count = 0;
        let mut set_count = 0;
        for index in 0..self.nodes.slot_count() {
            let node = self.nodes.get(index);
            match node.state {
                State::Free | State::Link | State::Proxy => continue,
                State::Dropping => panic!("a waiter marked for removal was not removed"),
                State::Holding => {}
                State::Waiting => assert!(self.find_waiter(node.number) == Some(index)),
            }

            assert!(node.key_count > 0);
            if node.key_count == 1 {
                single_count += 1
            } else {
                set_count += 1
            }

            let mut link = self.nodes.first_link(index);
            for _ in 0..node.key_count {
                assert!(self.nodes.request_of(link) == index);
                if node.state == State::Holding {
                    assert!(self.keys.first(self.nodes.get(link).key) == link);
                }
                link = self.nodes.next_link(link);
            }
            assert!(link == NIL);
        }
        (single_count, set_count)
    }
}
