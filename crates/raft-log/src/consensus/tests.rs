//! What this crate assumes of raft-rs, with one test for each assumption. Each test drives a single
//! node and plays its peers.
//!
//! Some tests expect a panic or a surprising result. They show why a precaution elsewhere in this
//! crate is needed. If such a test fails with a new raft-rs, that precaution may be obsolete.

mod elections;
mod members;
mod persistence;
mod replication;
mod snapshots;

use super::{Consensus, Role};
use crate::convert;
use crate::id::NodeId;
use crate::membership::Membership;
use crate::message::{Body, Entry, Message, Payload, SnapshotMeta, VoteKind};
use crate::storage::Log;
use bytes::Bytes;

/// The node under test, unless that is a learner.
const OWN: NodeId = id(1, 0);
const PEER: NodeId = id(1, 1);
const OTHER: NodeId = id(1, 2);
/// The next process in the slot of [`OTHER`].
const LEARNER: NodeId = id(2, 2);

/// The term of the nodes from [`follower`], [`candidate`] and [`leader`].
const TERM: u64 = 2;
const DATA: Bytes = Bytes::from_static(b"entry");
const HEARTBEAT: Body = Body::Heartbeat { commit: 0, unneeded: 0 };
const HEARTBEAT_REPLY: Body = Body::HeartbeatReply { commit: 0 };

const fn id(generation: u32, slot: u8) -> NodeId {
    NodeId::new(generation, slot).expect("valid")
}

fn three() -> Membership {
    Membership::of_voters(&[OWN, PEER, OTHER])
}

/// Returns a new node in term 1, whose log starts after index 1.
fn bootstrapped(membership: &Membership) -> Consensus {
    Consensus::new(OWN, Log::new(1, 1, convert::conf_state(membership)), 1)
}

/// Returns a node that has just heard from its leader, [`PEER`].
fn follower() -> Consensus {
    let mut node = bootstrapped(&three());
    node.receive(PEER, TERM, HEARTBEAT);
    node.settle();
    node
}

/// Returns a node that has won its pre-vote.
fn candidate() -> Consensus {
    let mut node = bootstrapped(&three());
    node.campaign();
    node.receive(PEER, TERM, vote_reply(VoteKind::Pre, true));
    node.settle();
    node
}

/// Returns a leader whose first entry, at index 2, is applied. Both peers have that entry.
fn leader() -> Consensus {
    let mut node = candidate();
    node.receive(PEER, TERM, vote_reply(VoteKind::Real, true));
    node.acknowledge(&[PEER, OTHER]);
    assert_eq!((node.role(), node.committed_index()), (Role::Leader, 2));
    node
}

/// Returns a request from a candidate whose log ends at index 1.
const fn vote(kind: VoteKind) -> Body {
    Body::Vote { kind, last_index: 1, last_term: 1, commit: 0, commit_term: 0 }
}

const fn vote_reply(kind: VoteKind, granted: bool) -> Body {
    Body::VoteReply { kind, granted, commit: 0, commit_term: 0 }
}

/// Returns an append with one entry, at index 2.
fn append(term: u64, payload: Payload, commit: u64) -> Body {
    let entries = vec![Entry { index: 2, term, payload }];
    Body::Append { previous_index: 1, previous_term: 1, commit, entries }
}

fn snapshot_meta(index: u64) -> SnapshotMeta {
    SnapshotMeta { index, term: TERM, membership: three() }
}

fn snapshot(index: u64) -> Body {
    Body::Snapshot { meta: snapshot_meta(index), data: DATA }
}

/// What a `Ready` contained.
struct Stored {
    number: u64,
    must_sync: bool,
    /// 0 if there was no snapshot.
    snapshot_index: u64,
    committed: Vec<u64>,
}

impl Consensus {
    fn receive(&mut self, from: NodeId, term: u64, body: Body) {
        let to = NodeId::from_u64(self.node.raft.id).expect("valid");
        self.step(Message { from, to, term, body });
    }

    fn tick_times(&mut self, count: usize) {
        (0..count).for_each(|_| self.tick());
    }

    /// Takes the messages, and returns those for `peer`.
    fn sent_to(&mut self, peer: NodeId) -> Vec<Body> {
        let convert = |message| convert::from_raft(message, &three()).expect("one of our messages");
        let messages = self.take_messages().into_iter().map(convert);
        messages.filter(|message| message.to == peer).map(|message| message.body).collect()
    }

    /// Drops the messages and stores the next `Ready`, but doesn't report it as persisted.
    fn store(&mut self) -> Stored {
        self.take_messages();
        let mut ready = self.ready();
        let meta = ready.snapshot().get_metadata().clone();
        if meta.index > 0 {
            self.log_mut().reset(meta.index, meta.term);
        }
        self.log_mut().append(ready.take_entries());

        let stored = Stored {
            number: ready.number(),
            must_sync: ready.must_sync(),
            snapshot_index: meta.index,
            committed: ready.committed_entries().iter().map(|entry| entry.index).collect(),
        };
        self.report_stored(ready);
        stored
    }

    /// Persists and applies all that it can, and drops the messages. Membership changes are left
    /// for the test to apply.
    fn settle(&mut self) {
        while self.has_ready() {
            let stored = self.store();
            self.report_persisted(stored.number);
            self.report_applied();
        }
    }

    /// Persists this leader's log, and lets the peers acknowledge all of it.
    fn acknowledge(&mut self, peers: &[NodeId]) {
        self.settle();
        for peer in peers {
            self.receive(*peer, TERM, Body::Appended { index: self.last_index(), commit: 0 });
        }
        self.settle();
    }
}
