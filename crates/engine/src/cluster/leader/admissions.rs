//! Tracks the joining processes that a leader is admitting to the cluster.

use crate::cluster::membership::member::Member;
use crate::peer::ids::Incarnation;
use std::collections::BTreeMap;
use ticketing_lock_core::Instant;
use ticketing_raft_log::{MemberStatus, Membership, MembershipChange, NodeId, ProposalId};

#[derive(Debug, Default)]
pub(crate) struct Admissions {
    /// The slot and incarnation of the joining process behind each undecided proposal.
    proposed: BTreeMap<ProposalId, (u8, Incarnation)>,
    /// Processes admitted in this term, by incarnation.
    admitted: BTreeMap<Incarnation, NodeId>,
}

impl Admissions {
    pub(crate) fn is_idle(&self) -> bool {
        self.proposed.is_empty()
    }

    /// The node id of an admitted process.
    pub(crate) fn node_of(&self, incarnation: Incarnation) -> Option<NodeId> {
        self.admitted.get(&incarnation).copied()
    }

    /// Proposes the next membership change towards admitting a process, unless its slot still has
    /// an active member.
    pub(crate) fn propose(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
        own: &mut Member,
        now: Instant,
    ) {
        // Two processes in one slot could both vote, so the previous one has to be gone.
        let lives =
            |member: &MemberStatus| member.id.slot() == slot && member.is_heard == Some(true);
        let is_proposed = self.proposed.values().any(|asked| *asked == (slot, incarnation));
        if !is_proposed
            && !own.log.status().members.iter().any(lives)
            && let Ok(proposal) = own.admit(slot, now)
        {
            self.proposed.insert(proposal, (slot, incarnation));
        }
    }

    /// Records the outcome of a proposal; `change` is `None` if it was refused. If it admitted a
    /// process, returns that process's incarnation and node id.
    pub(crate) fn decide(
        &mut self,
        proposal: ProposalId,
        change: Option<MembershipChange>,
        members: &Membership,
    ) -> Option<(Incarnation, NodeId)> {
        let (_, incarnation) = self.proposed.remove(&proposal)?;
        self.admitted.retain(|_, node| members.contains(*node));
        let MembershipChange::AddLearner(node) = change? else { return None };
        self.admitted.insert(incarnation, node);
        Some((incarnation, node))
    }

    /// Forgets a learner that is being removed.
    pub(crate) fn forget(&mut self, learner: NodeId) {
        self.admitted.retain(|_, node| *node != learner);
    }

    /// Checks that no id was given to two processes, which could then vote twice.
    #[cfg(test)]
    pub(super) fn check_invariants(&self) {
        for node in self.admitted.values() {
            let count = self.admitted.values().filter(|other| *other == node).count();
            assert_eq!(count, 1, "several processes are admitted as {node}");
        }
    }

    #[cfg(test)]
    pub(crate) fn proposed(&self) -> impl Iterator<Item = (u8, Incarnation)> {
        self.proposed.values().copied()
    }

    #[cfg(test)]
    pub(crate) fn admitted(&self) -> impl Iterator<Item = (Incarnation, NodeId)> {
        self.admitted.iter().map(|(incarnation, node)| (*incarnation, *node))
    }
}
