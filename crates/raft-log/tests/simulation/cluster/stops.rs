//! Processes that are stopped in order, and go on as the same members.

use super::{Cluster, SimEvent};
use crate::machine::TestMachine;
use ticketing_raft_log::{Body, Message, NodeId, Output, RaftLog, Replay, SavedLog, VoteKind};

/// What a disk has that has written everything. `None` if the node is no member.
fn save(mut log: RaftLog<TestMachine>) -> Option<SavedLog> {
    log.membership().contains(log.id()).then(|| {
        let mut replay = Replay::new(log.id(), log.pin());
        replay.add(log.take_write_after_pin(), 0).expect("follows the snapshot");
        replay.finish()
    })
}

impl Cluster {
    /// Stops a process, which saves its state and goes on later as the same member. This may happen
    /// to all processes at once.
    pub(super) fn stop(&mut self, slot: u8) {
        let Some(process) = self.slots[usize::from(slot)].take() else { return };
        let id = process.log.as_ref().map(RaftLog::id);
        self.disconnect(slot, id);
        match process.log.and_then(save) {
            Some(log) => {
                let saved = Box::new((log, process.machine));
                let pause = self.world.random.below(3_000_000);
                self.world.after(pause, SimEvent::Return { slot, saved });
            }
            None => {
                let process = self.process(slot);
                self.slots[usize::from(slot)] = Some(process);
            }
        }
    }

    pub(super) fn go_on(&mut self, slot: u8, (log, machine): (SavedLog, TestMachine)) {
        let mut process = self.process(slot);
        let seed = self.seed ^ process.incarnation;
        process.log = Some(RaftLog::resume(log, seed).expect("as saved"));
        process.machine = machine;
        self.slots[usize::from(slot)] = Some(process);
    }
}

#[test]
fn a_vote_counts_after_a_stop() {
    let id = |slot| NodeId::new(1, slot).expect("valid");
    let (mut machine, mut out) = (TestMachine::default(), Output::default());
    let mut votes_for = |log: &mut RaftLog<TestMachine>, candidate| {
        let kind = VoteKind::Real;
        let body = Body::Vote { kind, last_index: 1, last_term: 1, commit: 1, commit_term: 1 };
        let message = Message { from: id(candidate), to: id(1), term: 7, body };
        out.messages.clear();
        log.step(message, &mut machine, &mut out).expect("valid");
        out.messages.iter().any(|reply| matches!(reply.body, Body::VoteReply { granted: true, .. }))
    };
    let mut log = RaftLog::bootstrap(id(1), &[id(0), id(1), id(2)], 1);
    assert!(votes_for(&mut log, 0));
    let saved = save(log).expect("a member");
    let mut log = RaftLog::resume(saved, 2).expect("as saved");
    assert!(!votes_for(&mut log, 2), "it has voted for another node in this term");
    assert!(votes_for(&mut log, 0), "it repeats its vote");
}
