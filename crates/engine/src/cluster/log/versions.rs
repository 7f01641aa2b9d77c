//! The version of the cluster protocol that all members know.
//! See "Versions" in the cluster protocol.
//!
//! Old replicas ignore operations that they do not know, and their state would differ from then on.
//! So a leader writes an operation of a newer version only after the log contains the agreement on
//! that version, and from then on it admits no older process.

use crate::peer::version::Version;
use std::collections::BTreeMap;
use ticketing_raft_log::{Membership, NodeId};

/// Tracks the protocol versions of the members.
#[derive(Debug)]
pub(crate) struct Versions {
    own: Version,
    /// The members' versions, recorded from their Raft messages while this node leads a cluster on
    /// an older version than its own. They can't go down, because an older version never resumes a
    /// member.
    nodes: BTreeMap<NodeId, Version>,
}

impl Versions {
    pub(crate) const fn new() -> Self {
        Self { own: Version::NEWEST, nodes: BTreeMap::new() }
    }

    /// Records the version of a process that has sent a message as the member `node`.
    pub(crate) fn record(&mut self, node: NodeId, version: Version) {
        self.nodes.insert(node, version);
    }

    /// The newest version that all other members and this node know. It is 1 if a member's version
    /// isn't recorded, or there are no other members.
    pub(crate) fn common(&self, own: NodeId, members: &Membership) -> Version {
        let all = members.voters.iter().chain(&members.outgoing).chain(&members.learners);
        let others = all.filter(|node| **node != own);
        let version_of = |node| self.nodes.get(node).copied().unwrap_or(Version::FIRST);
        others.map(version_of).min().unwrap_or(Version::FIRST).min(self.own)
    }

    /// The newest version that this process knows.
    pub(crate) const fn own(&self) -> Version {
        self.own
    }

    #[cfg(test)]
    pub(crate) const fn pretend(&mut self, own: Version) {
        self.own = own;
    }
}
