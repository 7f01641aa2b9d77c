//! Sending and installing snapshots.

use super::*;
use crate::consensus::{Flow, Progress, SnapshotOutcome};
use crate::limits::ELECTION_TICKS_MIN;

const SNAPSHOT_INDEX: u64 = 3;

/// Returns a leader that has compacted an entry that [`OTHER`] lacks.
fn compacted() -> Consensus {
    let mut node = leader();
    node.propose(DATA).expect("proposed");
    node.acknowledge(&[PEER]);
    node.report_unreachable(OTHER);
    node.log_mut().compact(SNAPSHOT_INDEX);
    node
}

/// Offers a snapshot to a peer, and returns what the peer is sent.
fn offer(node: &mut Consensus, peer: NodeId) -> Vec<Body> {
    node.log_mut().set_snapshot(Some(convert::snapshot(&snapshot_meta(SNAPSHOT_INDEX), DATA)));
    node.send_append(peer);
    node.log_mut().set_snapshot(None);
    node.sent_to(peer)
}

/// Returns a leader that is sending a snapshot to [`OTHER`].
fn sending() -> Consensus {
    let mut node = compacted();
    assert_eq!(offer(&mut node, OTHER), [snapshot(SNAPSHOT_INDEX)]);
    node
}

/// Returns a follower that has installed a snapshot, but not persisted it.
fn installing() -> Consensus {
    let mut node = follower();
    node.receive(PEER, TERM, snapshot(SNAPSHOT_INDEX));
    node.store();
    node
}

#[test]
fn a_missing_snapshot_is_requested_again_after_each_heartbeat_reply() {
    let mut node = compacted();
    for _ in 0..3 {
        assert_eq!(node.log_mut().take_snapshot_requests(), []);
        node.receive(OTHER, TERM, HEARTBEAT_REPLY);
        assert_eq!(node.log_mut().take_snapshot_requests(), [OTHER]);
        assert_eq!(node.sent_to(OTHER), []);
    }
}

#[test]
fn after_a_timeout_a_peer_gets_no_snapshot_until_it_is_marked_as_active() {
    let mut node = compacted();
    node.tick_times(ELECTION_TICKS_MIN - 1);
    node.receive(OTHER, TERM, HEARTBEAT_REPLY);
    node.tick();
    node.settle();
    assert_eq!(offer(&mut node, OTHER), []);

    node.mark_active(OTHER);
    assert_eq!(offer(&mut node, OTHER), [snapshot(SNAPSHOT_INDEX)]);
}

#[test]
fn a_non_member_gets_no_snapshot() {
    let mut node = compacted();
    node.mark_active(LEARNER);
    assert_eq!(offer(&mut node, LEARNER), []);
}

#[test]
fn a_peer_gets_only_heartbeats_while_its_snapshot_is_on_its_way() {
    let mut node = sending();
    node.report_unreachable(OTHER);
    node.propose(DATA).expect("proposed");
    for _ in 0..2 * ELECTION_TICKS_MIN {
        node.receive(OTHER, TERM, HEARTBEAT_REPLY);
        node.tick();
    }

    assert!(node.sent_to(OTHER).iter().all(|body| matches!(body, Body::Heartbeat { .. })));
    let flow = Flow::Snapshot { index: SNAPSHOT_INDEX };
    assert_eq!(node.progress(OTHER), Some(Progress { matched: 2, flow }));
}

#[test]
fn the_entries_after_a_snapshot_follow_once_it_is_reported_as_sent() {
    let mut node = sending();
    node.report_snapshot(OTHER, SnapshotOutcome::Sent);
    node.receive(OTHER, TERM, HEARTBEAT_REPLY);
    let sent = node.sent_to(OTHER);
    assert!(matches!(sent[..], [Body::Append { previous_index: SNAPSHOT_INDEX, .. }]), "{sent:?}");
}

#[test]
fn a_snapshot_that_is_reported_as_failed_is_requested_again() {
    let mut node = sending();
    node.report_snapshot(OTHER, SnapshotOutcome::Failed);
    node.receive(OTHER, TERM, HEARTBEAT_REPLY);
    assert_eq!(node.log_mut().take_snapshot_requests(), [OTHER]);
}

#[test]
fn a_peer_that_replies_before_its_snapshot_is_reported_is_probed_until_the_next_entry() {
    let mut node = sending();
    node.acknowledge(&[OTHER]);
    node.report_snapshot(OTHER, SnapshotOutcome::Sent);
    node.receive(OTHER, TERM, HEARTBEAT_REPLY);
    node.acknowledge(&[OTHER]);
    assert_eq!(node.progress(OTHER), Some(Progress { matched: SNAPSHOT_INDEX, flow: Flow::Probe }));

    node.propose(DATA).expect("proposed");
    node.acknowledge(&[OTHER]);
    assert_eq!(node.progress(OTHER).map(|progress| progress.flow), Some(Flow::Replicate));
}

#[test]
fn a_snapshot_comes_out_in_the_next_ready_or_never() {
    let mut node = follower();
    node.receive(PEER, TERM, snapshot(SNAPSHOT_INDEX));
    let stored = node.store();
    assert_eq!((stored.snapshot_index, stored.committed), (SNAPSHOT_INDEX, Vec::new()));
    assert!(!node.has_ready());

    for index in [SNAPSHOT_INDEX - 1, SNAPSHOT_INDEX] {
        node.receive(PEER, TERM, snapshot(index));
        node.take_messages();
        assert!(!node.has_ready(), "index {index}");
    }
}

#[test]
fn the_persisted_index_is_behind_a_snapshot_until_that_is_persisted() {
    let mut node = follower();
    node.receive(PEER, TERM, snapshot(SNAPSHOT_INDEX));
    let stored = node.store();
    assert_eq!(node.persisted_index(), 1);

    node.report_persisted(stored.number);
    node.report_applied();
    node.campaign();
    assert_eq!((node.persisted_index(), node.role()), (SNAPSHOT_INDEX, Role::Candidate));
}

#[test]
#[should_panic(expected = "applied(3) is out of range")]
fn reporting_a_snapshot_as_applied_before_it_is_persisted_panics() {
    installing().report_applied();
}

#[test]
#[should_panic(expected = "unexpected error getting unapplied entries")]
fn an_election_before_a_snapshot_is_persisted_panics() {
    installing().campaign();
}
