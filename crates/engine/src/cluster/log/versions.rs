//! The version of the cluster protocol that all members know. Cluster protocol, "Versions".
//!
//! Old replicas ignore operations that they do not know, and their state would differ from then on.
//! So a leader writes an operation of a newer version only after the log contains the agreement on
//! that version, and from then on it admits no older process.

use crate::cluster::node::replicated::Replicated;
use crate::peer::hello::{PEER_VERSION, PeerProcess};
use std::collections::BTreeMap;
use ticketing_raft_log::NodeId;

/// The version with which every cluster begins.
pub(crate) const VERSION_FIRST: u16 = 1;
/// From this version on, acquires can be withdrawn, the log has the addresses of clients, and state
/// directories record leases. Versions 2 and 3 were never released, and count as the first.
pub(crate) const VERSION_WITHDRAWALS: u16 = 4;
/// From this version on, every state directory has a log, and each term lifts tokens to the clock.
pub(crate) const VERSION_DURABLE: u16 = 5;

/// What this node knows about the versions of others.
#[derive(Debug)]
pub(crate) struct Versions {
    /// The newest version that this process knows.
    pub(crate) own: u16,
    /// The process at the other end of the link to each slot.
    linked: Vec<Option<PeerProcess>>,
    /// The version of each node that sent a message. A node id belongs to one process for ever.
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

    /// Whether the process at a slot's address sends no reports, so that only its leader hears it.
    pub(crate) fn is_quiet(&self, slot: u8) -> bool {
        self.linked[usize::from(slot)].is_some_and(|process| process.version == VERSION_FIRST)
    }

    /// Whether a process is linked and knows the durable log.
    pub(crate) fn is_durable(&self, slot: u8, incarnation: u64) -> bool {
        self.of_process(slot, incarnation) >= Some(VERSION_DURABLE)
    }

    /// The version of a process, if this node has a link to it.
    fn of_process(&self, slot: u8, incarnation: u64) -> Option<u16> {
        let process = self.linked.get(usize::from(slot)).copied().flatten();
        process.filter(|process| process.incarnation == incarnation).map(|process| process.version)
    }
}

impl Replicated {
    /// Notes that a process sent a message as this node.
    pub(crate) fn note_version(&mut self, slot: u8, incarnation: u64, node: NodeId) {
        if self.replica.version < self.versions.own
            && self.is_leader()
            && let Some(version) = self.versions.of_process(slot, incarnation)
        {
            self.versions.nodes.insert(node, version);
        }
    }

    /// Proposes the newest version that all members know, if the cluster uses an older one.
    pub(crate) fn agree_on_version(&mut self) {
        let (Some(log), Some(leadership)) = (&self.log, &mut self.leadership) else { return };
        let used = self.replica.version.max(leadership.proposed_version);
        let is_settled = leadership.has_applied_own_entry && leadership.admissions.is_empty();
        if used >= self.versions.own || !is_settled {
            return;
        }
        let members = log.membership();
        let all = members.voters.iter().chain(&members.outgoing).chain(&members.learners);
        let others = all.filter(|node| **node != log.id());
        let version_of = |node| self.versions.nodes.get(node).copied().unwrap_or(VERSION_FIRST);
        let common = others.map(version_of).min().unwrap_or(VERSION_FIRST).min(self.versions.own);
        if common > used {
            leadership.proposed_version = common;
            self.enqueue_with(|batch, _| batch.push_version(common));
        }
    }

    /// Whether the process knows the version that the cluster uses.
    pub(crate) fn knows_version(&self, slot: u8, incarnation: u64) -> bool {
        let proposed = self.leadership.as_ref().map_or(0, |of_term| of_term.proposed_version);
        let version = self.versions.of_process(slot, incarnation).unwrap_or(VERSION_FIRST);
        version >= self.replica.version.max(proposed)
    }
}
