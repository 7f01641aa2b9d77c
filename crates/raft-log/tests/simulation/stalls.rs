//! A follower whose disk stalls while its leader goes on with the other one.

use crate::machine::TestMachine;
use bytes::Bytes;
use ticketing_raft_log::limits::{ENTRY_SIZE_BYTES_MAX, UNWRITTEN_SIZE_BYTES_MAX};
use ticketing_raft_log::{
    Body, Entry, Message, NodeId, Output, Payload, RaftLog, Role, SnapshotMeta,
};

const TERM: u64 = 2;
/// So many of the largest entries reach the limit.
const ENTRY_COUNT_MAX: u64 = UNWRITTEN_SIZE_BYTES_MAX / ENTRY_SIZE_BYTES_MAX as u64;
static DATA: [u8; ENTRY_SIZE_BYTES_MAX] = [0; ENTRY_SIZE_BYTES_MAX];

struct Follower {
    log: RaftLog<TestMachine>,
    machine: TestMachine,
    out: Output,
    leader: NodeId,
}

impl Follower {
    /// Its disk has the leader's term, and its log ends at index 1.
    fn new() -> Self {
        let voters = [0, 1, 2].map(|slot| NodeId::new(1, slot).expect("valid"));
        let log = RaftLog::bootstrap(voters[0], &voters, 0).on_disk();
        let (machine, out) = Default::default();
        let mut follower = Self { log, machine, out, leader: voters[1] };
        follower.receive(Body::Heartbeat { commit: 1, unneeded: 0 });
        follower.log.take_write();
        follower.finish_write();
        follower
    }

    fn receive(&mut self, body: Body) {
        let message = Message { from: self.leader, to: self.log.id(), term: TERM, body };
        self.log.step(message, &mut self.machine, &mut self.out).expect("valid");
    }

    /// Sends twice as many entries as the limit allows. Returns the index at which the log ends.
    fn flood_after(&mut self, last: u64) -> u64 {
        for previous_index in last..last + 2 * ENTRY_COUNT_MAX {
            let payload = Payload::Data(Bytes::from_static(&DATA));
            let entries = vec![Entry { index: previous_index + 1, term: TERM, payload }];
            let previous_term = if previous_index == 1 { 1 } else { TERM };
            self.receive(Body::Append { previous_index, previous_term, commit: 1, entries });
        }
        self.log.status().last
    }

    /// Returns the last message that has waited for the write.
    fn finish_write(&mut self) -> Option<Body> {
        self.log.written(&mut self.machine, &mut self.out);
        self.out.messages.drain(..).next_back().map(|message| message.body)
    }
}

#[test]
fn a_follower_drops_appends_while_too_much_is_unwritten() {
    let mut follower = Follower::new();
    let last = follower.flood_after(1);
    assert_eq!(last, 1 + ENTRY_COUNT_MAX, "the unwritten entries are not limited");
    follower.log.take_write();
    assert_eq!(follower.flood_after(last), last, "a write in progress makes no room");
    assert!(follower.out.messages.is_empty(), "{:?}", follower.out.messages);

    follower.receive(Body::Heartbeat { commit: 1, unneeded: 0 });
    let reply = follower.out.messages.pop().map(|message| message.body);
    assert_eq!(reply, Some(Body::HeartbeatReply { commit: 1 }), "only appends are dropped");

    assert_eq!(follower.finish_write(), Some(Body::Appended { index: last, commit: 1 }));
    assert_eq!(follower.flood_after(last), last + ENTRY_COUNT_MAX, "the write has made room");
}

#[test]
fn a_follower_does_not_campaign_before_its_disk_has_the_snapshot() {
    let mut follower = Follower::new();
    let membership = follower.log.membership().clone();
    let meta = SnapshotMeta { index: 9, term: TERM, membership };
    follower
        .receive(Body::Snapshot { meta, data: [9_u64, 0].map(u64::to_be_bytes).concat().into() });
    follower.receive(Body::TimeoutNow);
    assert_eq!(follower.log.role(), Role::Follower);

    follower.log.pin();
    follower.log.take_write_after_pin();
    follower.finish_write();
    follower.receive(Body::TimeoutNow);
    assert_eq!(follower.log.role(), Role::Candidate);
}
