//! Tests of the log that a leader keeps while a peer catches up through a snapshot.

use crate::limits::{
    ELECTION_TICKS_MAX, ENTRY_SIZE_BYTES_MAX, HEARD_TICKS_MAX, LOG_KEPT_SIZE_BYTES,
    LOG_SIZE_BYTES_MAX, LOG_SIZE_PER_SNAPSHOT_SIZE,
};
use crate::machine::{Applied, StateMachine};
use crate::{Body, Event, Message, NodeId, Output, RaftLog, Role, SnapshotFault, SnapshotOutcome};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// A large snapshot.
static STATE: [u8; 2 * LOG_SIZE_BYTES_MAX] = [0; 2 * LOG_SIZE_BYTES_MAX];

/// A machine without state. The test decides when its snapshot is complete.
#[derive(Default)]
struct Slow {
    is_making: bool,
    may_finish: bool,
}

impl StateMachine for Slow {
    type Image = ();

    fn apply(&mut self, _: Applied<'_>) {}

    fn begin_snapshot(&mut self) {
        self.is_making = true;
    }

    fn continue_snapshot(&mut self) -> Option<Bytes> {
        let is_done = self.is_making && self.may_finish;
        self.is_making &= !is_done;
        is_done.then(|| Bytes::from_static(&STATE))
    }

    fn decode(&self, _: &[u8]) -> Result<(), SnapshotFault> {
        Ok(())
    }

    fn install(&mut self, (): ()) {}
}

/// Nodes connected without delay. Messages to a busy node wait until it is no longer busy.
#[derive(Default)]
struct Cluster {
    nodes: BTreeMap<NodeId, (RaftLog<Slow>, Slow)>,
    busy: BTreeSet<NodeId>,
    waiting: Vec<Message>,
    /// Snapshots that were sent but not installed.
    snapshots: Vec<Message>,
    snapshot_count: usize,
    /// Number of entries sent to each node.
    appended: BTreeMap<NodeId, usize>,
    out: Output,
}

fn id(generation: u32, slot: u8) -> NodeId {
    NodeId::new(generation, slot).expect("valid")
}

/// The node that leads from the start.
fn leader_id() -> NodeId {
    id(1, 0)
}

impl Cluster {
    fn new(slot_count: u8) -> Self {
        let mut cluster = Self::default();
        let voters: Vec<_> = (0..slot_count).map(|slot| id(1, slot)).collect();
        for voter in &voters {
            let log = RaftLog::bootstrap(*voter, &voters, 1);
            cluster.nodes.insert(*voter, (log, Slow::default()));
        }
        while cluster.leader().role() != Role::Leader {
            cluster.call(leader_id(), RaftLog::tick);
        }
        cluster
    }

    /// Creates three nodes, of which the last is a new process that was just sent a snapshot.
    fn with_snapshot_sent() -> (Self, NodeId) {
        let mut cluster = Self::new(3);
        let new = cluster.replace(2);
        cluster.tick_all(20);
        cluster.finish_snapshot();
        (cluster, new)
    }

    fn leader(&self) -> &RaftLog<Slow> {
        &self.nodes[&leader_id()].0
    }

    fn log_size_bytes(&self) -> usize {
        self.leader().log_size_bytes()
    }

    /// Calls a node and delivers the resulting messages.
    fn call<T>(
        &mut self,
        node: NodeId,
        call: impl FnOnce(&mut RaftLog<Slow>, &mut Slow, &mut Output) -> T,
    ) -> T {
        let (log, machine) = self.nodes.get_mut(&node).expect("lives");
        let result = call(log, machine, &mut self.out);
        self.waiting.append(&mut self.out.messages);
        self.deliver();
        result
    }

    fn deliver(&mut self) {
        loop {
            let (held, ready): (Vec<_>, Vec<_>) = std::mem::take(&mut self.waiting)
                .into_iter()
                .partition(|message| self.busy.contains(&message.to));
            self.waiting = held;
            if ready.is_empty() {
                return;
            }
            for message in ready {
                if let Body::Snapshot { .. } = message.body {
                    self.snapshot_count += 1;
                    self.snapshots.push(message);
                } else {
                    self.step(message);
                }
            }
        }
    }

    fn step(&mut self, message: Message) {
        if let Body::Append { entries, .. } = &message.body {
            *self.appended.entry(message.to).or_default() += entries.len();
        }
        let Some((log, machine)) = self.nodes.get_mut(&message.to) else { return };
        log.step(message, machine, &mut self.out).expect("a valid message");
        self.waiting.append(&mut self.out.messages);
    }

    fn appended_to(&self, node: NodeId) -> usize {
        self.appended.get(&node).copied().unwrap_or_default()
    }

    fn tick_all(&mut self, count: u64) {
        for _ in 0..count {
            for node in self.nodes.keys().copied().collect::<Vec<_>>() {
                if !self.busy.contains(&node) {
                    self.call(node, RaftLog::tick);
                }
            }
        }
    }

    fn propose(&mut self, count: usize) {
        let data = Bytes::from_static(&[0; ENTRY_SIZE_BYTES_MAX]);
        for _ in 0..count {
            let data = data.clone();
            self.call(leader_id(), |log, machine, out| log.propose(data, machine, out))
                .expect("proposed");
        }
    }

    /// Ends the process in a slot and adds a learner in its place.
    fn replace(&mut self, slot: u8) -> NodeId {
        let (old, new) = (id(1, slot), id(2, slot));
        self.nodes.remove(&old);
        self.call(leader_id(), |log, machine, out| log.link_closed(old, machine, out));
        self.nodes.insert(new, (RaftLog::join(new, 1), Slow::default()));
        self.call(leader_id(), |log, machine, out| log.admit(slot, machine, out))
            .expect("admitted");
        new
    }

    /// Completes the snapshot that the leader is making.
    fn finish_snapshot(&mut self) {
        self.set_may_finish(true);
        self.tick_all(1);
        self.set_may_finish(false);
    }

    fn set_may_finish(&mut self, may_finish: bool) {
        self.nodes.get_mut(&leader_id()).expect("lives").1.may_finish = may_finish;
    }

    /// Installs the snapshot at its receiver, then reports it as sent.
    fn take_snapshot(&mut self) {
        let message = self.snapshots.pop().expect("sent");
        let to = message.to;
        self.step(message);
        self.report(to, SnapshotOutcome::Sent);
    }

    /// Reports to the leader how sending a snapshot ended.
    fn report(&mut self, to: NodeId, outcome: SnapshotOutcome) {
        self.call(leader_id(), |log, machine, out| log.snapshot_sent(to, outcome, machine, out));
    }

    fn is_voter(&self, node: NodeId) -> bool {
        self.leader().membership().is_voter(node) && !self.leader().membership().is_joint()
    }
}

const LOG_SIZE_ENTRIES_MAX: usize = LOG_SIZE_BYTES_MAX / ENTRY_SIZE_BYTES_MAX;

#[test]
fn entries_proposed_during_a_snapshot_are_kept_for_its_receiver() {
    let mut cluster = Cluster::new(3);
    let new = cluster.replace(2);
    cluster.tick_all(20);
    cluster.propose(LOG_SIZE_ENTRIES_MAX);
    cluster.finish_snapshot();
    assert_eq!(cluster.snapshots.len(), 1);
    cluster.propose(LOG_SIZE_ENTRIES_MAX);
    // The receiver sends nothing while it installs the snapshot.
    cluster.busy.insert(new);
    cluster.tick_all(2 * HEARD_TICKS_MAX);
    cluster.propose(LOG_SIZE_ENTRIES_MAX);
    assert!(cluster.log_size_bytes() > 3 * LOG_SIZE_BYTES_MAX);
    cluster.busy.clear();
    cluster.take_snapshot();
    cluster.tick_all(20);
    assert!(cluster.is_voter(new), "{:?}", cluster.leader().status());
    assert_eq!(cluster.snapshot_count, 1);
    cluster.propose(1);
    assert!(cluster.log_size_bytes() <= LOG_KEPT_SIZE_BYTES, "{}", cluster.log_size_bytes());
    // After that, the log for this peer is limited as for any other.
    cluster.busy.insert(new);
    cluster.propose(2 * LOG_SIZE_ENTRIES_MAX);
    assert!(cluster.log_size_bytes() <= LOG_SIZE_BYTES_MAX, "{}", cluster.log_size_bytes());
}

#[test]
fn a_snapshot_is_sent_to_a_peer_that_has_just_become_silent() {
    // Covers every tick between two resets of `recent_active` in raft-rs.
    for ticks in 0..ELECTION_TICKS_MAX as u64 {
        let mut cluster = Cluster::new(3);
        let new = cluster.replace(2);
        cluster.tick_all(20 + ticks);
        cluster.busy.insert(new);
        cluster.tick_all(2);
        cluster.finish_snapshot();
        cluster.busy.clear();
        cluster.deliver();
        assert_eq!(cluster.snapshots.len(), 1, "after {ticks} ticks");
    }
}

#[test]
fn the_log_is_kept_if_a_snapshot_is_reported_before_the_receiver_answers() {
    let (mut cluster, new) = Cluster::with_snapshot_sent();
    let message = cluster.snapshots.pop().expect("sent");
    cluster.busy.insert(new);
    cluster.tick_all(2 * HEARD_TICKS_MAX);
    // The receiver's own answer has not arrived.
    cluster.report(new, SnapshotOutcome::Sent);
    cluster.propose(2 * LOG_SIZE_ENTRIES_MAX);
    assert!(cluster.log_size_bytes() > LOG_SIZE_BYTES_MAX);
    cluster.busy.clear();
    cluster.step(message);
    cluster.deliver();
    cluster.tick_all(20);
    assert!(cluster.is_voter(new), "{:?}", cluster.leader().status());
    assert_eq!(cluster.snapshot_count, 1);
}

#[test]
fn a_peer_that_answers_many_heartbeats_at_once_gets_the_entries_once() {
    const ENTRY_COUNT: usize = 20;
    let (mut cluster, new) = Cluster::with_snapshot_sent();
    let message = cluster.snapshots.pop().expect("sent");
    cluster.busy.insert(new);
    cluster.propose(ENTRY_COUNT);
    cluster.tick_all(5 * HEARD_TICKS_MAX);
    let before = cluster.appended_to(new);
    cluster.busy.clear();
    cluster.step(message);
    cluster.deliver();
    cluster.report(new, SnapshotOutcome::Sent);
    cluster.tick_all(20);
    assert!(cluster.is_voter(new), "{:?}", cluster.leader().status());
    let sent = cluster.appended_to(new) - before;
    assert!((ENTRY_COUNT..ENTRY_COUNT + 8).contains(&sent), "{sent} entries sent");
}

#[test]
fn the_log_kept_for_a_snapshot_is_limited_and_dropped_if_sending_fails() {
    let (mut cluster, new) = Cluster::with_snapshot_sent();
    cluster.busy.insert(new);
    let size_max = LOG_SIZE_BYTES_MAX + LOG_SIZE_PER_SNAPSHOT_SIZE * STATE.len();
    cluster.propose(size_max / ENTRY_SIZE_BYTES_MAX + 20);
    assert!(cluster.log_size_bytes() <= size_max);
    assert!(cluster.log_size_bytes() > size_max / 2);
    cluster.tick_all(2 * HEARD_TICKS_MAX);
    cluster.report(new, SnapshotOutcome::Failed);
    assert!(cluster.log_size_bytes() <= LOG_KEPT_SIZE_BYTES, "{}", cluster.log_size_bytes());
}

#[test]
fn a_learner_is_not_sent_a_snapshot_that_does_not_contain_it() {
    let mut cluster = Cluster::new(5);
    let first = cluster.replace(4);
    cluster.tick_all(20);
    let second = cluster.replace(3);
    cluster.tick_all(20);
    cluster.finish_snapshot();
    let to: Vec<_> = cluster.snapshots.iter().map(|message| message.to).collect();
    assert_eq!(to, [first]);
    cluster.take_snapshot();
    cluster.tick_all(20);
    cluster.finish_snapshot();
    cluster.take_snapshot();
    cluster.tick_all(20);
    assert!(cluster.is_voter(first) && cluster.is_voter(second), "{:?}", cluster.leader().status());
    let has_installed = |event: &Event| matches!(event, Event::SnapshotInstalled { .. });
    assert_eq!(cluster.out.events.iter().filter(|event| has_installed(event)).count(), 2);
}

#[test]
fn the_next_leader_has_the_entries_that_another_node_lacks() {
    let mut cluster = Cluster::new(3);
    let (heir, slow) = (id(1, 1), id(1, 2));
    cluster.tick_all(20);
    cluster.busy.insert(slow);
    cluster.propose(2 * LOG_KEPT_SIZE_BYTES / ENTRY_SIZE_BYTES_MAX);
    cluster.tick_all(2 * HEARD_TICKS_MAX);
    cluster.propose(LOG_KEPT_SIZE_BYTES / ENTRY_SIZE_BYTES_MAX);
    let size = |cluster: &Cluster| cluster.nodes[&heir].0.log_size_bytes();
    assert!(size(&cluster) > 2 * LOG_KEPT_SIZE_BYTES, "{}", size(&cluster));
    cluster.nodes.remove(&leader_id());
    cluster.waiting.clear();
    cluster.busy.clear();
    for node in [heir, slow] {
        cluster.call(node, |log, machine, out| log.link_closed(leader_id(), machine, out));
    }
    cluster.tick_all(100);
    let status = cluster.nodes[&heir].0.status();
    assert_eq!((status.role, status.committed), (Role::Leader, status.last), "{status:?}");
    assert_eq!(cluster.nodes[&slow].0.applied(), status.last);
    assert_eq!(cluster.snapshot_count, 0);
}

#[test]
fn a_node_without_entries_does_not_become_a_voter() {
    let mut cluster = Cluster::new(3);
    let new = cluster.replace(2);
    // It answers, but the snapshot for it is never complete.
    cluster.tick_all(2 * HEARD_TICKS_MAX);
    assert!(!cluster.leader().membership().is_voter(new), "{:?}", cluster.leader().status());
}
