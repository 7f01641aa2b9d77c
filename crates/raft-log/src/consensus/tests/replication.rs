//! Proposals, appends and heartbeats, and the messages that `check` has to reject.

use super::*;
use crate::consensus::{Flow, Progress};
use crate::error::ProposeError;
use crate::limits::{
    APPENDS_IN_FLIGHT_MAX, ENTRY_SIZE_BYTES_MAX, HEARTBEAT_TICKS, UNCOMMITTED_SIZE_BYTES_MAX,
};
use raft::eraftpb::MessageType;

#[test]
fn a_proposal_is_the_last_entry_before_it_is_stored_and_its_data_is_not_copied() {
    let mut node = leader();
    let data = Bytes::from(vec![1; 8]);
    node.propose(data.clone()).expect("proposed");
    assert_eq!((node.last_index(), node.log().last()), (3, 2));

    node.store();
    let entry = node.log().entries_from(3).next().expect("stored");
    assert_eq!((entry.index, entry.data.as_ptr()), (3, data.as_ptr()));
}

#[test]
fn a_follower_reports_success_for_a_proposal_that_it_only_forwards() {
    let mut node = follower();
    assert_eq!(node.propose(DATA), Ok(()));
    assert_eq!(node.last_index(), 1);
    assert_eq!(node.take_messages()[0].get_msg_type(), MessageType::MsgPropose);
}

#[test]
fn proposals_are_refused_while_too_much_is_uncommitted() {
    let mut node = leader();
    let data = Bytes::from(vec![0; ENTRY_SIZE_BYTES_MAX]);
    for _ in 0..UNCOMMITTED_SIZE_BYTES_MAX / ENTRY_SIZE_BYTES_MAX as u64 {
        node.propose(data.clone()).expect("proposed");
    }
    assert_eq!(node.propose(DATA), Err(ProposeError::Busy));

    node.acknowledge(&[PEER]);
    assert_eq!(node.propose(DATA), Ok(()));
}

#[test]
fn the_appends_in_flight_to_a_peer_are_limited() {
    let mut node = leader();
    for _ in 0..2 * APPENDS_IN_FLIGHT_MAX {
        node.propose(DATA).expect("proposed");
    }
    assert_eq!(node.sent_to(PEER).len(), APPENDS_IN_FLIGHT_MAX);
}

#[test]
fn a_new_commit_index_waits_for_the_next_heartbeat_and_stays_within_the_peers_log() {
    let mut node = leader();
    node.propose(DATA).expect("proposed");
    node.settle();
    node.receive(PEER, TERM, Body::Appended { index: 3, commit: 0 });
    assert_eq!(node.committed_index(), 3);

    for (peer, commit) in [(PEER, 3), (OTHER, 2)] {
        node.tick_times(HEARTBEAT_TICKS - 1);
        assert_eq!(node.take_messages(), []);
        node.tick();
        assert_eq!(node.sent_to(peer), [Body::Heartbeat { commit, unneeded: 0 }]);
    }
}

#[test]
fn an_unreachable_peer_is_probed_again_after_each_heartbeat_reply() {
    let mut node = leader();
    node.propose(DATA).expect("proposed");
    let first = node.sent_to(PEER);
    assert_eq!(node.progress(PEER), Some(Progress { matched: 2, flow: Flow::Replicate }));

    node.report_unreachable(PEER);
    assert_eq!(node.progress(PEER), Some(Progress { matched: 2, flow: Flow::Probe }));
    for _ in 0..3 {
        node.receive(PEER, TERM, HEARTBEAT_REPLY);
        assert_eq!(node.sent_to(PEER), first);
    }
}

/// raft-rs keeps the members in hash tables. A random order would change a seed's simulation.
#[test]
fn peers_get_their_messages_in_the_same_order_every_time() {
    let voters = [0, 1, 2, 3, 4].map(|slot| id(1, slot));
    let receivers = || {
        let mut node = bootstrapped(&Membership::of_voters(&voters));
        node.campaign();
        for kind in [VoteKind::Pre, VoteKind::Real] {
            node.receive(PEER, TERM, vote_reply(kind, true));
            node.receive(OTHER, TERM, vote_reply(kind, true));
        }
        node.take_messages().iter().map(|message| message.to).collect::<Vec<_>>()
    };

    let first = receivers();
    assert_eq!(first.len(), 3 * 4, "a pre-vote, a vote and an append for each peer");
    for _ in 0..20 {
        assert_eq!(receivers(), first);
    }
}

#[test]
fn a_reply_from_a_non_member_has_no_effect() {
    let mut node = leader();
    node.receive(LEARNER, TERM + 1, HEARTBEAT_REPLY);
    assert!(!node.has_ready());
    assert_eq!((node.role(), node.term()), (Role::Leader, TERM));
}

#[test]
fn a_message_of_term_0_passes_for_one_of_the_current_term() {
    let mut node = follower();
    node.receive(OTHER, 0, HEARTBEAT);
    assert_eq!((node.leader(), node.term()), (Some(OTHER), TERM));
}

#[test]
fn a_leader_believes_an_acknowledgement_beyond_its_log() {
    let mut node = leader();
    node.receive(PEER, TERM, Body::Appended { index: 9, commit: 0 });
    assert_eq!(node.progress(PEER).map(|progress| progress.matched), Some(9));
}

#[test]
#[should_panic(expected = "to_commit 9 is out of range")]
fn a_heartbeat_that_commits_beyond_the_log_panics() {
    follower().receive(PEER, TERM, Body::Heartbeat { commit: 9, unneeded: 0 });
}

#[test]
fn the_commit_index_in_a_heartbeat_of_an_earlier_term_is_ignored() {
    let mut node = follower();
    node.receive(OTHER, TERM - 1, Body::Heartbeat { commit: 9, unneeded: 0 });
    assert_eq!((node.committed_index(), node.leader()), (1, Some(PEER)));
}

#[test]
fn a_commit_index_beyond_the_log_is_harmless_in_an_append_or_a_vote() {
    let mut node = follower();
    node.receive(PEER, TERM, append(TERM, Payload::Data(DATA), 9));
    assert_eq!(node.committed_index(), 2);

    let kind = VoteKind::Real;
    let body = Body::Vote { kind, last_index: 9, last_term: TERM, commit: 9, commit_term: TERM };
    node.receive(OTHER, TERM, body);
    assert!(matches!(node.sent_to(OTHER)[..], [Body::VoteReply { granted: false, .. }]));
    assert_eq!(node.committed_index(), 2);
}
