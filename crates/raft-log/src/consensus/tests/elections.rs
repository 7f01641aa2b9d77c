//! Election timers, votes and leadership transfers.

use super::*;
use crate::error::ProposeError;
use crate::limits::{ELECTION_TICKS_MAX, ELECTION_TICKS_MIN};
use crate::membership::MembershipChange;
use std::collections::BTreeSet;

#[test]
fn an_election_starts_exactly_at_the_timeout_that_was_set_and_resets_the_timer() {
    for ticks in ELECTION_TICKS_MIN..ELECTION_TICKS_MAX {
        let mut node = follower();
        node.set_election_timeout(ticks);
        node.receive(PEER, TERM, HEARTBEAT);

        node.tick_times(ticks - 1);
        assert_eq!((node.role(), node.election_elapsed_ticks()), (Role::Follower, ticks - 1));

        node.tick();
        assert_eq!((node.role(), node.election_elapsed_ticks()), (Role::Candidate, 0));
        assert_eq!(node.leader(), None);
    }
}

#[test]
fn a_new_term_draws_a_random_timeout_and_resets_the_timer() {
    let mut node = follower();
    let mut timeouts = BTreeSet::new();
    for term in TERM + 1..TERM + 100 {
        node.set_election_timeout(ELECTION_TICKS_MIN);
        node.tick();
        node.receive(PEER, term, HEARTBEAT_REPLY);
        assert_eq!(node.election_elapsed_ticks(), 0);
        timeouts.insert(node.node.raft.randomized_election_timeout());
    }
    assert!(timeouts.len() > 1, "{timeouts:?}");
}

#[test]
fn a_follower_ignores_candidates_until_the_shortest_timeout_has_passed() {
    let mut node = follower();
    node.set_election_timeout(ELECTION_TICKS_MAX - 1);
    node.tick_times(ELECTION_TICKS_MIN - 1);
    node.receive(OTHER, TERM + 1, vote(VoteKind::Pre));
    node.receive(OTHER, TERM + 1, vote(VoteKind::Real));
    assert_eq!(node.sent_to(OTHER), []);

    node.tick();
    node.receive(OTHER, TERM + 1, vote(VoteKind::Pre));
    assert_eq!(node.sent_to(OTHER), [vote_reply(VoteKind::Pre, true)]);
}

#[test]
fn a_follower_that_forgets_its_leader_votes_at_once() {
    let mut node = follower();
    node.forget_leader();
    node.receive(OTHER, TERM + 1, vote(VoteKind::Real));
    assert_eq!(node.sent_to(OTHER), [vote_reply(VoteKind::Real, true)]);
}

#[test]
fn a_follower_that_forgets_its_leader_does_not_vote_twice_in_a_term() {
    let mut node = bootstrapped(&three());
    node.receive(PEER, TERM, vote(VoteKind::Real));
    node.receive(PEER, TERM, HEARTBEAT);

    node.forget_leader();
    node.receive(OTHER, TERM, vote(VoteKind::Real));
    assert!(matches!(node.sent_to(OTHER)[..], [Body::VoteReply { granted: false, .. }]));
    assert_eq!((node.term(), node.hard_state().vote), (TERM, PEER.get()));
}

#[test]
fn a_forgotten_leader_returns_with_its_next_message() {
    let mut node = follower();
    node.tick();
    node.forget_leader();
    assert_eq!((node.leader(), node.election_elapsed_ticks()), (None, 1));

    node.receive(PEER, TERM, HEARTBEAT);
    assert_eq!((node.leader(), node.election_elapsed_ticks()), (Some(PEER), 0));
}

#[test]
fn a_learner_keeps_a_silent_leader_and_its_timer_keeps_running() {
    let log = Log::new(0, 0, convert::conf_state(&Membership::default()));
    let mut node = Consensus::new(LEARNER, log, 0);
    node.receive(PEER, TERM, HEARTBEAT);

    node.tick_times(2 * ELECTION_TICKS_MAX);
    assert_eq!((node.role(), node.leader()), (Role::Learner, Some(PEER)));
    assert_eq!(node.election_elapsed_ticks(), 2 * ELECTION_TICKS_MAX);
}

#[test]
fn a_pre_vote_changes_neither_the_term_nor_the_vote() {
    let mut node = bootstrapped(&three());
    let before = node.hard_state();

    node.receive(PEER, TERM, vote(VoteKind::Pre));
    assert_eq!(node.sent_to(PEER), [vote_reply(VoteKind::Pre, true)]);
    node.campaign();
    assert!(matches!(node.sent_to(PEER)[..], [Body::Vote { kind: VoteKind::Pre, .. }]));

    assert_eq!(node.hard_state(), before);
}

#[test]
fn only_refusals_after_the_pre_vote_count_against_a_candidate() {
    let mut node = bootstrapped(&three());
    node.campaign();
    assert!(!node.awaits_votes());

    node.receive(OTHER, 1, vote_reply(VoteKind::Pre, false));
    node.receive(PEER, TERM, vote_reply(VoteKind::Pre, true));
    assert!(node.awaits_votes());

    node.receive(OTHER, TERM, vote_reply(VoteKind::Real, false));
    assert_eq!((node.role(), node.awaits_votes()), (Role::Candidate, false));
}

#[test]
fn no_election_starts_while_a_committed_change_is_unapplied() {
    let mut node = follower();
    let change = Payload::Membership(MembershipChange::AddLearner(LEARNER));
    node.receive(PEER, TERM, append(TERM, change, 2));
    assert_eq!(node.node.campaign(), Ok(()));
    assert_eq!(node.role(), Role::Follower);

    node.settle();
    node.campaign();
    assert_eq!(node.role(), Role::Candidate);
}

#[test]
fn the_only_voter_wins_at_once() {
    let mut node = bootstrapped(&Membership::of_voters(&[OWN]));
    node.campaign();
    assert_eq!((node.role(), node.leader()), (Role::Leader, Some(OWN)));
}

#[test]
fn a_leader_steps_down_after_a_timeout_without_a_majority() {
    let mut node = leader();
    node.tick_times(2 * ELECTION_TICKS_MIN - 1);
    assert_eq!(node.role(), Role::Leader);

    node.tick();
    assert_eq!((node.role(), node.leader(), node.term()), (Role::Follower, None, TERM));
}

#[test]
fn any_peer_can_make_a_follower_campaign_in_the_next_term() {
    let mut node = follower();
    node.receive(OTHER, TERM, Body::TimeoutNow);
    assert_eq!(node.term(), TERM + 1);
    assert!(matches!(node.sent_to(PEER)[..], [Body::Vote { kind: VoteKind::Transfer, .. }]));
}

#[test]
fn a_follower_with_a_leader_votes_for_the_target_of_a_transfer() {
    let mut node = follower();
    node.receive(OTHER, TERM + 1, vote(VoteKind::Transfer));
    assert_eq!(node.sent_to(OTHER), [vote_reply(VoteKind::Real, true)]);
}

#[test]
fn a_transfer_waits_until_its_target_has_every_entry() {
    let mut node = leader();
    node.propose(DATA).expect("proposed");
    node.start_transfer(PEER);
    assert!(!node.sent_to(PEER).contains(&Body::TimeoutNow));

    node.receive(PEER, TERM, Body::Appended { index: 3, commit: 0 });
    assert_eq!(node.sent_to(PEER), [Body::TimeoutNow]);
}

#[test]
fn proposals_are_refused_until_a_transfer_is_aborted() {
    let mut node = leader();
    node.start_transfer(PEER);
    assert_eq!(node.propose(DATA), Err(ProposeError::Busy));
    assert_eq!(node.propose_change(MembershipChange::AddLearner(LEARNER)), Err(ProposeError::Busy));

    node.abort_transfer();
    assert_eq!(node.propose(DATA), Ok(()));
    assert_eq!(node.last_index(), 3);
}

#[test]
fn a_transfer_ends_after_a_timeout_even_if_it_is_started_again() {
    let mut node = leader();
    for _ in 0..ELECTION_TICKS_MIN - 1 {
        node.start_transfer(PEER);
        node.tick();
    }
    assert_eq!(node.transfer_target(), Some(PEER));

    node.tick();
    assert_eq!((node.role(), node.transfer_target()), (Role::Leader, None));
}
