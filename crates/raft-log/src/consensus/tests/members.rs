//! Membership changes.

use super::*;
use crate::membership::MembershipChange::{self, AddLearner, LeaveJoint, RemoveLearner, Replace};
use raft::eraftpb as pb;

/// Commits and applies a change on a leader. Every member acknowledges it.
fn change(node: &mut Consensus, change: MembershipChange) {
    node.propose_change(change).expect("proposed");
    assert_eq!(last_change(node), Some(change));

    let peers: Vec<_> = node.all_progress().map(|(id, _)| id).filter(|id| *id != OWN).collect();
    node.acknowledge(&peers);
    node.apply_change(change);
    node.settle();
}

/// Stores the log, and returns the change in its last entry.
fn last_change(node: &mut Consensus) -> Option<MembershipChange> {
    node.settle();
    convert::change_of(node.log().entries_from(node.last_index()).next().expect("an entry"))
}

#[test]
fn every_change_gives_the_same_members_as_ours() {
    let mut node = leader();
    let mut membership = three();
    let new = id(3, 2);
    let replace = Replace { old: OTHER, new };

    for next in [AddLearner(LEARNER), RemoveLearner(LEARNER), AddLearner(new), replace, LeaveJoint]
    {
        change(&mut node, next);
        membership = membership.after(next).expect("allowed");

        let mut theirs = node.node.raft.prs().conf().to_conf_state();
        theirs.voters.sort_unstable();
        theirs.voters_outgoing.sort_unstable();
        assert_eq!(theirs, convert::conf_state(&membership), "{next:?}");
        for id in [OWN, PEER, OTHER, LEARNER, new] {
            assert_eq!(node.progress(id).is_some(), membership.contains(id), "{next:?}: {id}");
        }
    }
}

#[test]
fn a_second_change_silently_becomes_an_empty_entry_while_the_first_is_pending() {
    let mut node = leader();
    node.propose_change(AddLearner(LEARNER)).expect("proposed");
    assert!(node.has_pending_change());

    assert_eq!(node.propose_change(AddLearner(id(2, 1))), Ok(()));
    assert_eq!((last_change(&mut node), node.last_index()), (None, 4));

    node.acknowledge(&[PEER]);
    assert!(!node.has_pending_change());
}

#[test]
fn a_new_leader_assumes_a_pending_change_until_it_has_applied_the_earlier_entries() {
    let mut node = follower();
    node.receive(PEER, TERM, append(TERM, Payload::Data(DATA), 1));
    node.receive(PEER, TERM, Body::TimeoutNow);
    node.settle();
    node.receive(PEER, TERM + 1, vote_reply(VoteKind::Real, true));
    node.settle();
    assert!(node.has_pending_change());

    node.receive(PEER, TERM + 1, Body::Appended { index: 3, commit: 0 });
    node.settle();
    assert!(!node.has_pending_change());
}

/// Every node skips a change that `Membership::after` refuses.
#[test]
fn a_committed_change_has_no_effect_unless_it_is_applied() {
    let mut node = leader();
    node.propose_change(AddLearner(LEARNER)).expect("proposed");
    node.acknowledge(&[PEER]);
    assert_eq!((node.committed_index(), node.progress(LEARNER)), (3, None));
}

#[test]
fn a_replacement_needs_both_majorities_and_does_not_end_automatically() {
    let mut node = leader();
    let replace = Replace { old: OTHER, new: LEARNER };
    change(&mut node, AddLearner(LEARNER));
    change(&mut node, replace);
    node.report_applied();
    assert_eq!(last_change(&mut node), Some(replace));

    for [first, second] in [[OTHER, LEARNER], [LEARNER, OTHER]] {
        node.propose(DATA).expect("proposed");
        node.acknowledge(&[first]);
        assert_eq!(node.committed_index(), node.last_index() - 1);
        node.acknowledge(&[second]);
        assert_eq!(node.committed_index(), node.last_index());
    }
}

#[test]
fn a_removed_leader_leads_until_it_is_made_to_step_down() {
    let mut node = leader();
    let new = id(2, 0);
    change(&mut node, AddLearner(new));
    change(&mut node, Replace { old: OWN, new });
    assert!(node.is_electable());

    change(&mut node, LeaveJoint);
    assert_eq!((node.role(), node.is_electable()), (Role::Leader, false));

    let before = node.hard_state();
    node.step_down();
    assert_eq!((node.role(), node.leader(), node.hard_state()), (Role::Learner, None, before));
}

/// This depends on how `crates/protobuf-build` rewrites the generated code.
#[test]
fn a_change_with_an_unknown_enum_value_is_refused() {
    for (transition, is_known) in [(2, true), (3, false)] {
        // A `ConfChangeV2` with only its first field, the transition.
        let mut entry = pb::Entry { data: vec![0x08, transition].into(), ..pb::Entry::default() };
        entry.set_entry_type(pb::EntryType::EntryConfChangeV2);
        let mut message = pb::Message::default();
        message.set_msg_type(pb::MessageType::MsgPropose);
        message.set_entries(vec![entry].into());

        assert_eq!(leader().node.step(message).is_ok(), is_known, "transition {transition}");
    }
}
