//! Simulates clusters with seeded faults: delays, cut and half-open connections, crashes, pauses
//! and clock skew. `SEED=n` runs one seed, `COUNT=n` runs the first n.

mod cluster;
mod distance;
mod hostile;
mod machine;
mod stalls;

use cluster::Cluster;
use machine::TestMachine;
use ticketing_raft_log::limits::ELECTION_TICKS_MAX;
use ticketing_raft_log::{Body, Entry, Message, NodeId, Output, Payload, RaftLog, VoteKind};
use ticketing_test_models::seeds;

fn run(seed: u64) {
    let slot_count = if seed.is_multiple_of(3) { 5 } else { 3 };
    let mut cluster = Cluster::new(seed, slot_count);
    cluster.run_with_faults(12_000_000);
    cluster.heal_and_check();
}

#[test]
fn seeds_keep_every_invariant() {
    seeds::run(20, run);
}

#[test]
fn a_seed_replays_exactly() {
    let trace = |seed| {
        let mut cluster = Cluster::new(seed, 3);
        cluster.run_with_faults(6_000_000);
        cluster.trace()
    };
    assert_eq!(trace(7), trace(7));
    assert_ne!(trace(7), trace(8));
}

#[test]
fn a_dead_leader_is_replaced_early_when_its_connections_close() {
    let mut gaps: Vec<u64> = (0..40).map(|seed| Cluster::new(seed, 3).leader_gap(true)).collect();
    gaps.sort_unstable();
    assert!(gaps[20] < 250_000, "median {} us", gaps[20]);
    assert!(gaps[39] < 1_000_000, "worst {} us", gaps[39]);
}

#[test]
fn a_silent_leader_is_replaced_after_its_election_timeout() {
    for slot_count in [3, 5] {
        let gap = |seed| Cluster::new(seed, slot_count).leader_gap(false);
        let mut gaps: Vec<u64> = (0..100).map(gap).collect();
        gaps.sort_unstable();
        assert!(gaps[50] < 650_000, "median {} us of {slot_count}", gaps[50]);
        assert!(gaps[99] < 800_000, "worst {} us of {slot_count}", gaps[99]);
    }
}

#[test]
fn a_learner_forgets_a_silent_leader() {
    let node = |generation, slot| NodeId::new(generation, slot).expect("valid");
    let (from, to) = (node(1, 0), node(2, 1));
    let (mut machine, mut out) = (TestMachine::default(), Output::default());
    let mut log = RaftLog::join(to, 0);
    let body = Body::Heartbeat { commit: 0, unneeded: 0 };
    log.step(Message { from, to, term: 3, body }, &mut machine, &mut out).expect("valid");
    assert_eq!(log.leader(), Some(from));
    (0..=ELECTION_TICKS_MAX).for_each(|_| log.tick(&mut machine, &mut out));
    assert_eq!(log.leader(), None);
}

#[test]
fn an_election_does_not_time_out_while_the_own_vote_is_written() {
    let voters = [0, 1, 2].map(|slot| NodeId::new(1, slot).expect("valid"));
    let (mut machine, mut out) = (TestMachine::default(), Output::default());
    let mut log = RaftLog::bootstrap(voters[0], &voters, 0).on_disk();
    log.take_write();
    log.written(&mut machine, &mut out);
    (0..=ELECTION_TICKS_MAX).for_each(|_| log.tick(&mut machine, &mut out));
    let Message { to: from, from: to, term, .. } = out.messages.pop().expect("a pre-vote");
    let body = Body::VoteReply { kind: VoteKind::Pre, granted: true, commit: 0, commit_term: 0 };
    log.step(Message { from, to, term, body }, &mut machine, &mut out).expect("valid");
    out.messages.clear();
    (0..2 * ELECTION_TICKS_MAX).for_each(|_| log.tick(&mut machine, &mut out));
    log.take_write();
    log.written(&mut machine, &mut out);
    let is_vote = |it: &Message| matches!(it.body, Body::Vote { kind: VoteKind::Real, .. });
    assert_eq!(out.messages.iter().map(is_vote).collect::<Vec<_>>(), [true; 2]);
}

#[test]
fn a_write_begins_with_the_first_entry_that_is_new_or_was_replaced() {
    let voters = [0, 1, 2].map(|slot| NodeId::new(1, slot).expect("valid"));
    let entry = |index, term| Entry { index, term, payload: Payload::Data(vec![0; 8].into()) };
    let append = |leader: usize, previous_term, entry: Entry| {
        let (term, previous_index) = (entry.term, entry.index - 1);
        let body = Body::Append { previous_index, previous_term, commit: 1, entries: vec![entry] };
        Message { from: voters[leader], to: voters[0], term, body }
    };

    // Entry 2 is in the current write and entry 3 waits for the next, when a new leader appends.
    for (index, previous_term, expected) in [
        (2, 1, vec![entry(2, 3)]),
        (3, 2, vec![entry(3, 3)]),
        (4, 2, vec![entry(3, 2), entry(4, 3)]),
    ] {
        let (mut machine, mut out) = (TestMachine::default(), Output::default());
        let mut log = RaftLog::bootstrap(voters[0], &voters, 0).on_disk();
        log.step(append(1, 1, entry(2, 2)), &mut machine, &mut out).expect("valid");
        assert_eq!(log.take_write().entries, [entry(2, 2)]);

        for message in [append(1, 2, entry(3, 2)), append(2, previous_term, entry(index, 3))] {
            log.step(message, &mut machine, &mut out).expect("valid");
        }
        log.written(&mut machine, &mut out);
        assert_eq!(log.take_write().entries, expected);
    }
}

#[test]
fn a_leadership_transfer_takes_a_few_round_trips() {
    for seed in 0..20 {
        let gap = Cluster::new(seed, 3).hand_over_gap();
        assert!(gap < 100_000, "seed {seed}: {gap} us");
    }
}

#[test]
fn a_process_is_replaced_without_any_proposals() {
    for seed in 0..40 {
        Cluster::new(seed, 3).replace_in_silence();
    }
}

#[test]
fn without_a_majority_nothing_is_committed() {
    for seed in 0..10 {
        Cluster::new(seed, 3).lose_majority();
    }
}

#[test]
fn a_new_node_gets_a_snapshot_after_compaction() {
    Cluster::new(1, 3).fill_and_replace();
}
