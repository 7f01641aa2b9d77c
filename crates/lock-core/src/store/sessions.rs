//! The waiters of each session. They are in order of arrival, except while a session is closing.
//!
//! There is one ring per session index. Sessions that use the same index one after the other share
//! it, and lookups compare the whole session id.

use alloc::vec::Vec;

use super::node::{NIL, Nodes, OWNER, State};
use crate::command::SessionId;

#[derive(Debug)]
pub(crate) struct Sessions {
    /// The first waiter in each session's ring, indexed by session index.
    rings: Vec<u32>,
}

impl Sessions {
    pub(crate) const fn new() -> Self {
        Self { rings: Vec::new() }
    }

    /// Adds a request that has just been queued.
    pub(crate) fn add_waiter(&mut self, nodes: &mut Nodes, index: u32) {
        let session_index = nodes.get(index).owner.session.index() as usize;
        if session_index >= self.rings.len() {
            self.rings.resize(session_index + 1, NIL);
        }
        nodes.push_back::<OWNER>(&mut self.rings[session_index], index);
    }

    pub(crate) fn remove_waiter(&mut self, nodes: &mut Nodes, index: u32) {
        let session_index = nodes.get(index).owner.session.index() as usize;
        nodes.unlink::<OWNER>(&mut self.rings[session_index], index);
    }

    pub(crate) fn waiter_moved(&mut self, nodes: &mut Nodes, from: u32, to: u32) {
        let session_index = nodes.get(to).owner.session.index() as usize;
        nodes.relink::<OWNER>(&mut self.rings[session_index], from, to);
    }

    /// Moves a waiter to the end of its session's list. This breaks the order of arrival, so only
    /// use it while the session is closing.
    pub(crate) fn make_newest(&mut self, nodes: &mut Nodes, index: u32) {
        self.remove_waiter(nodes, index);
        self.add_waiter(nodes, index);
    }

    /// Marks the session's waiters to be dropped.
    pub(crate) fn mark_dropping(&self, nodes: &mut Nodes, session: SessionId) {
        let first = self.first(session);
        let mut at = first;
        while at != NIL {
            let node = nodes.get_mut(at);
            if node.owner.session == session {
                node.state = State::Dropping;
            }
            at = nodes.next::<OWNER>(first, at);
        }
    }

    /// Returns the first waiter marked to be dropped.
    pub(crate) fn first_dropping(&self, nodes: &Nodes, session: SessionId) -> Option<u32> {
        let first = self.first(session);
        let mut at = first;
        while at != NIL && nodes.get(at).state != State::Dropping {
            at = nodes.next::<OWNER>(first, at);
        }
        (at != NIL).then_some(at)
    }

    /// Returns the session's newest waiter.
    pub(crate) fn newest(&self, nodes: &Nodes, session: SessionId) -> Option<u32> {
        let first = self.first(session);
        let mut at = nodes.last::<OWNER>(first);
        while at != NIL && nodes.get(at).owner.session != session {
            at = nodes.previous::<OWNER>(first, at);
        }
        (at != NIL).then_some(at)
    }

    fn first(&self, session: SessionId) -> u32 {
        self.rings.get(session.index() as usize).copied().unwrap_or(NIL)
    }

    /// Panics unless every ring is consistent. Returns the number of waiters.
    pub(crate) fn check_invariants(&self, nodes: &Nodes) -> u32 {
        let mut count = 0;
        for (session_index, first) in self.rings.iter().enumerate() {
            let mut at = *first;
            while at != NIL {
                let node = nodes.get(at);
                assert!(node.state == State::Waiting);
                assert!(node.owner.session.index() as usize == session_index);
                count += 1;
                at = nodes.next::<OWNER>(*first, at);
            }
        }
        count
    }
}
