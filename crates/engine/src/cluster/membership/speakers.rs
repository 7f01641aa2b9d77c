//! Which process speaks for a member. Cluster protocol, "Life of a node".
//!
//! A node id belongs to one process, and then to each one that resumes it from the state directory.
//! A copy of the directory could give it to two processes at once, or bring back a state that the
//! cluster has left behind. So a resumed process says how many came before it. Its peers listen to
//! it only at the slot's address, and only if they have not heard a later one.

use crate::cluster::node::replicated::Replicated;
use crate::peer::message::{Lineage, PeerMessage};
use std::collections::BTreeMap;
use ticketing_raft_log::{MembershipChange, NodeId};

/// Most members and most processes that are remembered. There are fewer at once.
const REMEMBERED_COUNT_MAX: usize = 32;

/// The processes that speak for members, by incarnation.
#[derive(Debug, Default)]
pub(crate) struct Speakers {
    /// The processes that this one goes on from.
    own_earlier: Lineage,
    /// The process that this node last listened to, for each member.
    heard: BTreeMap<NodeId, Speaker>,
    /// The processes that each process goes on from, as it says.
    claims: BTreeMap<u64, Lineage>,
}

/// A process that has spoken for a member.
#[derive(Clone, Copy, Debug)]
struct Speaker {
    incarnation: u64,
    /// How many processes had spoken for the member before.
    earlier_count: u64,
}

impl Lineage {
    fn count(&self) -> u64 {
        self.omitted_count.saturating_add(self.named.len() as u64)
    }

    fn contains(&self, speaker: Speaker) -> bool {
        speaker.earlier_count < self.omitted_count || self.named.contains(&speaker.incarnation)
    }
}

/// What to do with a message from a process that speaks for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Accept,
    /// It may come from an earlier process, or before the claim of a later one.
    Ignore,
    /// The process goes on from a state that another one has left behind.
    Refuse,
}

impl Speakers {
    /// Those of a member that had so many processes before. Nodes of version 4 count each process,
    /// and want one name, which adds to the number. So each start counts twice.
    pub(crate) fn resumed(restart_count: u64) -> Self {
        let omitted_count = restart_count.saturating_mul(2);
        Self { own_earlier: Lineage { named: vec![0], omitted_count }, ..Self::default() }
    }

    /// The process that this node last listened to, for each member.
    #[cfg(test)]
    pub(crate) fn heard(&self) -> impl Iterator<Item = NodeId> {
        self.heard.keys().copied()
    }

    /// Whether this process resumes a member.
    pub(crate) fn goes_on(&self) -> bool {
        !self.own_earlier.named.is_empty()
    }

    /// Whether another process does.
    pub(crate) fn is_resumed(&self, incarnation: u64) -> bool {
        self.claims.contains_key(&incarnation)
    }

    fn judge(&mut self, node: NodeId, incarnation: u64, is_linked: bool) -> Verdict {
        let heard = self.heard.get(&node).copied();
        if heard.is_some_and(|heard| heard.incarnation == incarnation) {
            return Verdict::Accept;
        }
        let claim = self.claims.get(&incarnation);
        // Without a link to it, it may not be the process at the slot's address.
        match (heard, claim) {
            (Some(_), None) => return Verdict::Ignore,
            (_, Some(_)) if !is_linked => return Verdict::Ignore,
            (Some(heard), Some(earlier)) if !earlier.contains(heard) => return Verdict::Refuse,
            _ => {}
        }
        let earlier_count = claim.map_or(0, Lineage::count);
        self.heard.insert(node, Speaker { incarnation, earlier_count });
        Verdict::Accept
    }
}

impl Replicated {
    /// Tells a peer which processes this one goes on from. This is the first message on a link.
    pub(crate) fn name_earlier_processes(&mut self, slot: u8) {
        if let (true, Some((group, node))) = (self.speakers.goes_on(), self.bootstrap.member()) {
            let earlier = self.speakers.own_earlier.clone();
            self.send(slot, PeerMessage::GoesOn { group, node, earlier });
        }
    }

    pub(crate) fn note_earlier_processes(&mut self, incarnation: u64, earlier: Lineage) {
        if self.speakers.claims.len() >= REMEMBERED_COUNT_MAX {
            let slots = 0..self.settings.bootstrap.slot_count;
            let linked: Vec<_> = slots.filter_map(|slot| self.bootstrap.linked_to(slot)).collect();
            self.speakers.claims.retain(|incarnation, _| linked.contains(incarnation));
        }
        self.speakers.claims.insert(incarnation, earlier);
    }

    /// Removes a learner if the voter that it was to replace is back at the slot's address. It
    /// would never catch up, and would keep the cluster from agreeing on a newer version.
    pub(crate) fn remove_stale_learner(&mut self) {
        let (Some(log), Some(leadership)) = (&mut self.log, &mut self.leadership) else { return };
        let is_back = |voter: NodeId| {
            let linked = self.bootstrap.linked_to(voter.slot());
            let heard = self.speakers.heard.get(&voter).map(|speaker| speaker.incarnation);
            let speaks = linked.is_some() && linked == heard;
            // A link may stay open for a while after its host has vanished.
            voter == log.id() || speaks && log.silent_voters().all(|silent| silent != voter)
        };
        let members = log.membership();
        let is_stale = |learner: &NodeId| members.voter_in(learner.slot()).is_some_and(is_back);
        let Some(stale) = members.learners.iter().copied().find(is_stale) else { return };
        let change = MembershipChange::RemoveLearner(stale);
        if log.propose_change(change, &mut self.replica, &mut self.out).is_ok() {
            leadership.admitted.retain(|_, node| *node != stale);
        }
    }

    /// Whether this node listens to a process that speaks for this member. If another process has
    /// taken the member's place, the process is told to exit.
    pub(crate) fn listens_to(
        &mut self,
        slot: u8,
        incarnation: u64,
        group: u64,
        node: NodeId,
    ) -> bool {
        let Some(log) = self.log.as_ref().filter(|_| node.slot() == slot) else { return false };
        let is_linked = self.bootstrap.linked_to(slot) == Some(incarnation);
        let verdict = if group == self.group {
            if self.speakers.heard.len() >= REMEMBERED_COUNT_MAX {
                self.speakers.heard.retain(|node, _| log.membership().contains(*node));
            }
            self.speakers.judge(node, incarnation, is_linked)
        } else if self.leader_slot.is_some() && !self.versions.is_durable(slot, incarnation) {
            // The identity has begun again while the process was stopped. Later versions find that
            // out by themselves.
            Verdict::Refuse
        } else {
            Verdict::Ignore
        };
        if verdict == Verdict::Refuse && is_linked {
            self.send(slot, PeerMessage::Removed { node });
        }
        verdict == Verdict::Accept
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: u64 = 1;
    const SECOND: u64 = 2;
    const COPY: u64 = 3;

    fn node() -> NodeId {
        NodeId::new(1, 2).expect("valid")
    }

    fn claims(speakers: &mut Speakers, incarnation: u64, earlier: &[u64]) {
        speakers.claims.insert(incarnation, Lineage { named: earlier.to_vec(), omitted_count: 0 });
    }

    #[test]
    fn a_member_is_passed_on_from_process_to_process() {
        let mut speakers = Speakers::default();
        assert_eq!(speakers.judge(node(), FIRST, false), Verdict::Accept, "the first one heard");
        assert_eq!(speakers.judge(node(), SECOND, true), Verdict::Ignore, "names none before it");
        claims(&mut speakers, SECOND, &[FIRST]);
        assert_eq!(speakers.judge(node(), SECOND, false), Verdict::Ignore, "not at the address");
        assert_eq!(speakers.judge(node(), SECOND, true), Verdict::Accept);
        assert_eq!(speakers.judge(node(), FIRST, true), Verdict::Ignore, "a late message");
    }

    #[test]
    fn a_copy_of_an_old_state_is_refused() {
        let mut speakers = Speakers::default();
        assert_eq!(speakers.judge(node(), FIRST, true), Verdict::Accept);
        claims(&mut speakers, SECOND, &[FIRST]);
        assert_eq!(speakers.judge(node(), SECOND, true), Verdict::Accept);
        claims(&mut speakers, COPY, &[FIRST]);
        assert_eq!(speakers.judge(node(), COPY, true), Verdict::Refuse);
        // Stopping and starting it again changes nothing.
        claims(&mut speakers, COPY + 1, &[FIRST, COPY]);
        assert_eq!(speakers.judge(node(), COPY + 1, true), Verdict::Refuse);
    }

    #[test]
    fn a_resumed_process_counts_only_at_the_address_of_its_slot() {
        let mut speakers = Speakers::default();
        speakers.claims.insert(COPY, Speakers::resumed(1).own_earlier);
        assert_eq!(speakers.judge(node(), COPY, false), Verdict::Ignore);
        assert_eq!(speakers.judge(node(), COPY, true), Verdict::Accept);
    }

    #[test]
    fn only_a_later_start_follows_the_one_that_was_heard() {
        for (count, verdict) in
            [(1, Verdict::Refuse), (200, Verdict::Refuse), (201, Verdict::Accept)]
        {
            let mut speakers = Speakers::default();
            speakers.claims.insert(SECOND, Speakers::resumed(200).own_earlier);
            speakers.claims.insert(COPY, Speakers::resumed(count).own_earlier);
            assert_eq!(speakers.judge(node(), SECOND, true), Verdict::Accept);
            assert_eq!(speakers.judge(node(), COPY, true), verdict, "{count}");
        }
    }
}
