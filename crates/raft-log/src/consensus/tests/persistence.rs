//! What a `Ready` contains, and what waits for the disk.

use super::*;
use raft::eraftpb::HardState;

#[test]
fn messages_can_be_taken_without_a_ready() {
    let mut node = follower();
    node.receive(PEER, TERM, HEARTBEAT);
    assert!(node.has_ready());

    assert!(matches!(node.sent_to(PEER)[..], [Body::HeartbeatReply { .. }]));
    assert!(!node.has_ready());
}

#[test]
fn a_ready_adds_no_messages_to_those_that_were_taken() {
    let mut leader = leader();
    leader.propose(DATA).expect("proposed");
    let mut follower = follower();
    follower.receive(PEER, TERM, append(TERM, Payload::Data(DATA), 1));

    for mut node in [leader, follower] {
        assert!(!node.take_messages().is_empty());
        let ready = node.ready();
        assert!(ready.messages().is_empty() && ready.persisted_messages().is_empty());
    }
}

#[test]
fn a_follower_acknowledges_entries_that_are_not_persisted() {
    let mut node = follower();
    node.receive(PEER, TERM, append(TERM, Payload::Data(DATA), 1));
    assert_eq!(node.sent_to(PEER), [Body::Appended { index: 2, commit: 1 }]);
    assert_eq!(node.persisted_index(), 1);
}

#[test]
fn a_term_a_vote_an_entry_and_a_snapshot_need_a_sync_but_a_commit_index_does_not() {
    let mut node = bootstrapped(&three());
    let steps = [
        (HEARTBEAT_REPLY, true),
        (vote(VoteKind::Real), true),
        (append(TERM, Payload::Data(DATA), 1), true),
        (Body::Heartbeat { commit: 2, unneeded: 0 }, false),
        (snapshot(9), true),
    ];
    for (number, (body, must_sync)) in (1..).zip(steps) {
        node.receive(PEER, TERM, body.clone());
        let stored = node.store();
        assert_eq!((stored.number, stored.must_sync), (number, must_sync), "{body:?}");
    }
}

#[test]
fn a_leader_sends_an_entry_at_once_but_counts_its_own_copy_only_when_persisted() {
    let mut node = leader();
    node.propose(DATA).expect("proposed");
    assert!(matches!(node.sent_to(PEER)[..], [Body::Append { .. }]));

    let stored = node.store();
    node.receive(PEER, TERM, Body::Appended { index: 3, commit: 0 });
    assert_eq!(node.committed_index(), 2);

    node.report_persisted(stored.number);
    assert_eq!(node.committed_index(), 3);
}

#[test]
fn a_committed_entry_is_handed_out_once_and_only_when_persisted() {
    let mut node = leader();
    node.propose(DATA).expect("proposed");
    let stored = node.store();
    for peer in [PEER, OTHER] {
        node.receive(peer, TERM, Body::Appended { index: 3, commit: 0 });
    }
    assert_eq!(node.committed_index(), 3);
    assert_eq!(node.store().committed, []);

    node.report_persisted(stored.number);
    assert_eq!(node.store().committed, [3]);
    assert!(!node.has_ready());
}

#[test]
fn a_report_covers_every_ready_up_to_its_number_and_may_be_repeated() {
    let mut node = leader();
    let [_, second, _] = [3, 4, 5].map(|_| {
        node.propose(DATA).expect("proposed");
        node.store().number
    });

    for number in [second, second, 0] {
        node.report_persisted(number);
        assert_eq!(node.persisted_index(), 4);
    }
}

#[test]
fn an_entry_does_not_count_as_persisted_because_the_one_it_replaced_is() {
    for is_report_late in [false, true] {
        let mut node = follower();
        node.receive(PEER, TERM, append(TERM, Payload::Data(DATA), 1));
        let replaced = node.store();
        if !is_report_late {
            node.report_persisted(replaced.number);
        }

        node.receive(OTHER, TERM + 1, append(TERM + 1, Payload::Data(DATA), 1));
        let replacement = node.store();
        node.report_persisted(replaced.number);
        assert_eq!(node.persisted_index(), 1);

        node.report_persisted(replacement.number);
        assert_eq!(node.persisted_index(), 2);
    }
}

/// `Durability` prevents this, because it holds back the requests for votes.
#[test]
#[should_panic(expected = "left: 2\n right: 1")]
fn winning_an_election_with_entries_that_are_not_persisted_panics() {
    let mut node = follower();
    node.receive(PEER, TERM, append(TERM, Payload::Data(DATA), 1));
    node.store();
    node.receive(PEER, TERM, Body::TimeoutNow);
    node.receive(PEER, TERM + 1, vote_reply(VoteKind::Real, true));
}

#[test]
fn a_restarted_node_keeps_its_vote_and_continues_after_the_applied_entries() {
    let entry = |index| Entry { index, term: TERM, payload: Payload::Data(DATA) };
    let entries = [2, 3].map(entry).map(convert::entry_to_raft).to_vec();
    let saved = HardState { term: TERM, vote: PEER.get(), commit: 2, ..HardState::default() };
    let log = Log::new(1, 1, convert::conf_state(&three())).with_entries(entries, saved.clone());

    let mut node = Consensus::new(OWN, log, 2);
    assert_eq!((node.hard_state(), node.persisted_index()), (saved, 3));
    assert!(!node.has_ready());

    node.receive(PEER, TERM, Body::Heartbeat { commit: 3, unneeded: 0 });
    assert_eq!(node.store().committed, [3]);
}
