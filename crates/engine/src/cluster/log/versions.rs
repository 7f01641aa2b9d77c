//! The version of the cluster protocol that all members know.
//! See "Versions" in the cluster protocol.
//!
//! Old replicas ignore operations that they do not know, and their state would differ from then on.
//! So a leader writes an operation of a newer version only after the log contains the agreement on
//! that version, and from then on it admits no older process.

use crate::peer::hello::PEER_VERSION;
use std::collections::BTreeMap;
use ticketing_raft_log::{Membership, NodeId};

/// The version with which every cluster begins.
pub(crate) const VERSION_FIRST: u16 = 1;
/// From this version on, acquires can be withdrawn, and the log records client addresses. Nodes of
/// exactly this version also record lease lengths on disk. Versions 2 and 3 were never released,
/// and are treated as `VERSION_FIRST`.
pub(crate) const VERSION_WITHDRAWALS: u16 = 4;
/// From this version on, members keep their logs in their state directories, and each new leader
/// raises the token floor to its clock.
pub(crate) const VERSION_DURABLE: u16 = 5;
/// From this version on, an acquire carries its enqueue time (`since`). In earlier versions, queue
/// position hints have no effect.
pub(crate) const VERSION_SINCE: u16 = 5;
/// From this version on, leases can be renewed.
pub(crate) const VERSION_LONG_HOLDS: u16 = 5;

/// Tracks the protocol versions of the members.
#[derive(Debug)]
pub(crate) struct Versions {
    own: u16,
    /// The members' versions, recorded from their Raft messages while this node leads a cluster on
    /// an older version than its own. They can't go down, because an older version never resumes a
    /// member.
    nodes: BTreeMap<NodeId, u16>,
}

impl Versions {
    pub(crate) const fn new() -> Self {
        Self { own: PEER_VERSION, nodes: BTreeMap::new() }
    }

    /// Records the version of a process that has sent a message as the member `node`.
    pub(crate) fn record(&mut self, node: NodeId, version: u16) {
        self.nodes.insert(node, version);
    }

    /// The newest version that all other members and this node know. It is 1 if a member's version
    /// isn't recorded, or there are no other members.
    pub(crate) fn common(&self, own: NodeId, members: &Membership) -> u16 {
        let all = members.voters.iter().chain(&members.outgoing).chain(&members.learners);
        let others = all.filter(|node| **node != own);
        let version_of = |node| self.nodes.get(node).copied().unwrap_or(VERSION_FIRST);
        others.map(version_of).min().unwrap_or(VERSION_FIRST).min(self.own)
    }

    /// The newest version that this process knows.
    pub(crate) const fn own(&self) -> u16 {
        self.own
    }

    #[cfg(test)]
    pub(crate) const fn pretend(&mut self, own: u16) {
        self.own = own;
    }
}
