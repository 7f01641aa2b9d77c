//! The version of the cluster protocol that all members know.
//! See "Versions" in the cluster protocol.
//!
//! Old replicas ignore operations that they do not know, and their state would differ from then on.
//! So a leader writes an operation of a newer version only after the log contains the agreement on
//! that version, and from then on it admits no older process.

use crate::peer::hello::{PEER_VERSION, PeerProcess};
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

/// Tracks the protocol versions of this node's peers.
#[derive(Debug)]
pub(crate) struct Versions {
    own: u16,
    /// The process at the other end of the link to each slot.
    linked: Vec<Option<PeerProcess>>,
    /// The members' versions, recorded from their Raft messages while this node leads a cluster on
    /// an older version than its own. They can't go down, because an older version never resumes a
    /// member.
    nodes: BTreeMap<NodeId, u16>,
}

impl Versions {
    pub(crate) fn new(slot_count: u8) -> Self {
        let linked = vec![None; usize::from(slot_count)];
        Self { own: PEER_VERSION, linked, nodes: BTreeMap::new() }
    }

    pub(crate) fn set_link(&mut self, slot: u8, process: Option<PeerProcess>) {
        let released =
            |version| if version < VERSION_WITHDRAWALS { VERSION_FIRST } else { version };
        self.linked[usize::from(slot)] =
            process.map(|process| PeerProcess { version: released(process.version), ..process });
    }

    /// Whether the process linked at `slot` runs protocol version 1. Such a process sends no
    /// reports, so as a follower it is only heard by its leader.
    pub(crate) fn is_quiet(&self, slot: u8) -> bool {
        self.linked[usize::from(slot)].is_some_and(|process| process.version == VERSION_FIRST)
    }

    /// Whether this node has a link to the process, and its version supports the durable log.
    pub(crate) fn is_durable(&self, slot: u8, incarnation: u64) -> bool {
        self.of_process(slot, incarnation) >= Some(VERSION_DURABLE)
    }

    /// The version of a process, if this node has a link to it.
    fn of_process(&self, slot: u8, incarnation: u64) -> Option<u16> {
        let process = self.linked.get(usize::from(slot)).copied().flatten();
        process.filter(|process| process.incarnation == incarnation).map(|process| process.version)
    }

    /// Records the version of a linked process that has sent a message as the member `node`.
    pub(crate) fn record_sender(&mut self, slot: u8, incarnation: u64, node: NodeId) {
        if let Some(version) = self.of_process(slot, incarnation) {
            self.nodes.insert(node, version);
        }
    }

    /// The newest version that all other members and this node know. It is 1 if a member's version
    /// isn't recorded, or there are no other members.
    pub(crate) fn common(&self, own: NodeId, members: &Membership) -> u16 {
        let all = members.voters.iter().chain(&members.outgoing).chain(&members.learners);
        let others = all.filter(|node| **node != own);
        let version_of = |node| self.nodes.get(node).copied().unwrap_or(VERSION_FIRST);
        others.map(version_of).min().unwrap_or(VERSION_FIRST).min(self.own)
    }

    pub(crate) fn knows(&self, slot: u8, incarnation: u64, version: u16) -> bool {
        self.of_process(slot, incarnation).unwrap_or(VERSION_FIRST) >= version
    }

    /// Whether this node and a linked process in every other slot know a version.
    pub(crate) fn is_known_everywhere(&self, version: u16) -> bool {
        let others = self.linked.iter().flatten().filter(|process| process.version >= version);
        self.own >= version && others.count() + 1 >= self.linked.len()
    }

    /// The slots whose linked process does not know a version.
    pub(crate) fn slots_below(&self, version: u16) -> Vec<u8> {
        let is_below =
            |process: Option<PeerProcess>| process.is_some_and(|process| process.version < version);
        let slots = (0..).zip(&self.linked);
        slots.filter(|(_, process)| is_below(**process)).map(|(slot, _)| slot).collect()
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
