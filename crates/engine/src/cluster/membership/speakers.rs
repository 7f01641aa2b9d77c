//! Which process speaks for a member. Cluster protocol, "Life of a node".
//!
//! A node id belongs to one process, and after an orderly stop to the next one that goes on from
//! its state. A copy of the state directory could give it to two processes at once, or bring back a
//! state that the cluster has left behind. Both would break promises that the member has given. So
//! a process that goes on names those before it, and its peers listen to it only if the one that
//! they have listened to is among them. It names only the last ones, so a peer that has missed all
//! of these goes by their number.

use crate::cluster::node::replicated::Replicated;
use crate::limits::EARLIER_PROCESS_COUNT_MAX;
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
pub(crate) struct Speaker {
    pub(crate) incarnation: u64,
    /// How many processes had spoken for the member before.
    pub(crate) earlier_count: u64,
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
    /// Those of a process that goes on from others. `heard` is what the last one had heard.
    pub(crate) fn new(own_earlier: Lineage, heard: BTreeMap<NodeId, Speaker>) -> Self {
        Self { own_earlier, heard, claims: BTreeMap::new() }
    }

    /// The process that this node last listened to, for each member.
    pub(crate) fn heard(&self) -> impl Iterator<Item = (NodeId, Speaker)> {
        self.heard.iter().map(|(node, speaker)| (*node, *speaker))
    }

    /// Whether this process goes on from a saved state.
    pub(crate) fn goes_on(&self) -> bool {
        !self.own_earlier.named.is_empty()
    }

    /// The processes that the successor of this one goes on from.
    pub(crate) fn for_successor(&self, own: u64) -> Lineage {
        let mut all = [&self.own_earlier.named[..], &[own]].concat();
        let named = all.split_off(all.len().saturating_sub(EARLIER_PROCESS_COUNT_MAX));
        Lineage { named, omitted_count: self.own_earlier.omitted_count + all.len() as u64 }
    }

    fn judge(&mut self, node: NodeId, incarnation: u64, is_linked: bool) -> Verdict {
        let heard = self.heard.get(&node).copied();
        if heard.is_some_and(|heard| heard.incarnation == incarnation) {
            return Verdict::Accept;
        }
        let claim = self.claims.get(&incarnation);
        if let Some(heard) = heard {
            // Without a link to it, it may not be the process at the slot's address.
            let Some(earlier) = claim.filter(|_| is_linked) else { return Verdict::Ignore };
            if !earlier.contains(heard) {
                return Verdict::Refuse;
            }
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
            leadership.untold.retain(|_, node| *node != stale);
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
        } else if self.leader_slot.is_some() {
            // The identity has begun again while the process was stopped.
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

    /// What a process says whose predecessors had the incarnations below its own.
    fn lineage(incarnation: u64) -> Lineage {
        let mut own = Speakers::default();
        for earlier in 0..incarnation {
            own.own_earlier = own.for_successor(earlier);
        }
        assert!(own.own_earlier.named.len() <= EARLIER_PROCESS_COUNT_MAX);
        own.own_earlier
    }

    #[test]
    fn a_peer_may_have_missed_any_number_of_processes() {
        for heard in [0, 1, 135, 136, 199] {
            let mut speakers = Speakers::default();
            for incarnation in [heard, 200] {
                speakers.claims.insert(incarnation, lineage(incarnation));
                assert_eq!(speakers.judge(node(), incarnation, true), Verdict::Accept, "{heard}");
            }
        }
    }

    #[test]
    fn a_copy_is_refused_however_many_processes_came_before() {
        for copied in [1, 100, 199, 200] {
            let mut speakers = Speakers::default();
            speakers.claims.extend([(200, lineage(200)), (1_000, lineage(copied))]);
            assert_eq!(speakers.judge(node(), 200, true), Verdict::Accept);
            assert_eq!(speakers.judge(node(), 1_000, true), Verdict::Refuse, "{copied}");
        }
    }
}
