//! The members of a cluster, and changes to them.

use crate::error::MembershipFault;
use crate::id::NodeId;
use crate::limits::SLOT_COUNT_MAX;

/// The members at some index of the log. All lists are in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The voters.
    pub voters: Vec<NodeId>,
    /// During a replacement, the previous voters. Decisions then need a majority of both lists.
    pub outgoing: Vec<NodeId>,
    /// Nodes that receive the log but do not vote.
    pub learners: Vec<NodeId>,
    /// The newest generation assigned in each slot, or 0.
    pub generations: [u32; SLOT_COUNT_MAX],
}

/// A change of the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// Adds a new process as a learner.
    AddLearner(NodeId),
    /// Leaves joint consensus after a `Replace`. From then on, only the new voters count.
    LeaveJoint,
    /// Removes a learner.
    RemoveLearner(NodeId),
    /// Replaces the voter of a slot by the learner of that slot. Decisions need a majority of both
    /// the old and the new voters until [`MembershipChange::LeaveJoint`].
    Replace {
        /// The voter to remove.
        old: NodeId,
        /// The learner that becomes a voter.
        new: NodeId,
    },
}

impl Membership {
    /// Creates the membership of a new cluster.
    pub fn of_voters(voters: &[NodeId]) -> Self {
        let mut membership = Self { voters: voters.to_vec(), ..Self::default() };
        membership.voters.sort_unstable();
        for id in voters {
            membership.generations[usize::from(id.slot())] = id.generation();
        }
        membership
    }

    /// Checks that the lists are consistent.
    ///
    /// # Errors
    /// Returns [`MembershipFault::Shape`] if they are not.
    pub fn check(&self) -> Result<(), MembershipFault> {
        let lists = [&self.voters, &self.outgoing, &self.learners];
        let ascending = lists.iter().all(|list| list.is_sorted_by(|left, right| left < right));
        let sized = lists.iter().all(|list| list.len() <= SLOT_COUNT_MAX);
        let given_out = lists.iter().flat_map(|list| list.iter()).all(|id| self.was_given_out(*id));
        let apart =
            !self.learners.iter().any(|id| self.voters.contains(id) || self.outgoing.contains(id));
        let one_per_slot = lists.iter().all(|list| slots_differ(list));
        if ascending && sized && given_out && apart && one_per_slot && !self.voters.is_empty() {
            Ok(())
        } else {
            Err(MembershipFault::Shape)
        }
    }

    /// Whether a voter is being replaced (joint consensus).
    pub fn is_joint(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// Whether the node is a voter, an outgoing voter or a learner.
    pub fn contains(&self, id: NodeId) -> bool {
        [&self.voters, &self.outgoing, &self.learners].iter().any(|list| list.contains(&id))
    }

    /// Whether the node is a voter. During a replacement, only the new voters count.
    pub fn is_voter(&self, id: NodeId) -> bool {
        self.voters.contains(&id)
    }

    /// Returns the voter of a slot; during a replacement, the new one.
    pub fn voter_in(&self, slot: u8) -> Option<NodeId> {
        self.voters.iter().copied().find(|id| id.slot() == slot)
    }

    /// Returns the learner of a slot.
    pub fn learner_in(&self, slot: u8) -> Option<NodeId> {
        self.learners.iter().copied().find(|id| id.slot() == slot)
    }

    /// Whether the node was a member and no longer is.
    pub fn has_removed(&self, id: NodeId) -> bool {
        self.was_given_out(id) && !self.contains(id)
    }

    /// Returns the id for the next process in a slot. `None` if the slot is out of range or has no
    /// generation left.
    pub fn next_id(&self, slot: u8) -> Option<NodeId> {
        let used = self.generations.get(usize::from(slot))?;
        NodeId::new(used.checked_add(1)?, slot)
    }

    fn was_given_out(&self, id: NodeId) -> bool {
        id.generation() <= self.generations[usize::from(id.slot())]
    }

    /// Returns the members after a change. Deterministic, so all nodes agree on the result.
    ///
    /// # Errors
    /// Returns a [`MembershipFault`] if the change is not allowed.
    pub fn after(&self, change: MembershipChange) -> Result<Self, MembershipFault> {
        let mut next = self.clone();
        if self.is_joint() && change != MembershipChange::LeaveJoint {
            return Err(MembershipFault::Joint);
        }

        match change {
            MembershipChange::AddLearner(id) => {
                // A node that joins knows no voters before its first snapshot.
                if self.voters.is_empty() {
                    return Err(MembershipFault::Shape);
                }
                if self.was_given_out(id) {
                    return Err(MembershipFault::GenerationUsed);
                }
                if self.learner_in(id.slot()).is_some() {
                    return Err(MembershipFault::SlotTaken);
                }

                next.generations[usize::from(id.slot())] = id.generation();
                next.learners.push(id);
                next.learners.sort_unstable();
            }
            MembershipChange::LeaveJoint => {
                if !self.is_joint() {
                    return Err(MembershipFault::NotJoint);
                }
                next.outgoing.clear();
            }
            MembershipChange::RemoveLearner(id) => {
                if !self.learners.contains(&id) {
                    return Err(MembershipFault::NotLearner);
                }
                next.learners.retain(|learner| *learner != id);
            }
            MembershipChange::Replace { old, new } => {
                if !self.learners.contains(&new) {
                    return Err(MembershipFault::NotLearner);
                }
                if !self.voters.contains(&old) || old.slot() != new.slot() {
                    return Err(MembershipFault::NotVoter);
                }

                next.outgoing = self.voters.clone();
                next.learners.retain(|learner| *learner != new);
                next.voters.retain(|voter| *voter != old);
                next.voters.push(new);
                next.voters.sort_unstable();
            }
        }
        Ok(next)
    }
}

fn slots_differ(list: &[NodeId]) -> bool {
    list.iter().enumerate().all(|(at, id)| list[..at].iter().all(|other| other.slot() != id.slot()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(generation: u32, slot: u8) -> NodeId {
        NodeId::new(generation, slot).expect("valid")
    }

    fn three() -> Membership {
        Membership::of_voters(&[id(1, 2), id(1, 0), id(1, 1)])
    }

    #[test]
    fn a_replaced_voter_is_removed_when_the_replacement_ends() {
        let (old, new) = (id(1, 1), id(2, 1));
        let added = three().after(MembershipChange::AddLearner(new)).expect("added");
        let joint = added.after(MembershipChange::Replace { old, new }).expect("replaced");
        assert_eq!(joint.check(), Ok(()));
        assert_eq!(joint.voters, [id(1, 0), id(1, 2), new]);
        assert!(joint.contains(old) && !joint.has_removed(old));
        let done = joint.after(MembershipChange::LeaveJoint).expect("left");
        assert_eq!(done.check(), Ok(()));
        assert!(done.has_removed(old) && done.is_voter(new) && !done.is_joint());
    }

    #[test]
    fn no_generation_is_assigned_twice() {
        let first = three().next_id(0).expect("free");
        assert_eq!(first, id(2, 0));
        let added = three().after(MembershipChange::AddLearner(first)).expect("added");
        let removed = added.after(MembershipChange::RemoveLearner(first)).expect("removed");
        assert_eq!(removed.next_id(0), Some(id(3, 0)));
        let again = removed.after(MembershipChange::AddLearner(first));
        assert_eq!(again, Err(MembershipFault::GenerationUsed));
    }

    #[test]
    fn invalid_changes_are_refused() {
        let members = three();
        let learner = id(2, 0);
        let refused = |change| members.after(change).expect_err("refused");
        assert_eq!(refused(MembershipChange::LeaveJoint), MembershipFault::NotJoint);
        let remove = MembershipChange::RemoveLearner(learner);
        assert_eq!(refused(remove), MembershipFault::NotLearner);
        let with_learner = members.after(MembershipChange::AddLearner(learner)).expect("added");
        let second = with_learner.after(MembershipChange::AddLearner(id(3, 0)));
        assert_eq!(second, Err(MembershipFault::SlotTaken));
        let wrong_slot = MembershipChange::Replace { old: id(1, 1), new: learner };
        assert_eq!(with_learner.after(wrong_slot), Err(MembershipFault::NotVoter));
    }

    #[test]
    fn inconsistent_lists_are_rejected() {
        let mut unsorted = three();
        unsorted.voters.reverse();
        let mut both = three();
        both.learners = vec![id(1, 0)];
        let mut never_given_out = three();
        never_given_out.learners = vec![id(9, 0)];
        let mut one_slot_twice = three();
        one_slot_twice.generations[0] = 2;
        one_slot_twice.voters = vec![id(1, 0), id(2, 0)];
        for membership in [Membership::default(), unsorted, both, never_given_out, one_slot_twice] {
            assert_eq!(membership.check(), Err(MembershipFault::Shape), "{membership:?}");
        }
    }
}
