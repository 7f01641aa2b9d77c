//! What members have told each other, and have to stand by. A broken promise does harm only after
//! further faults, so the promise itself is checked.

use crate::cluster::node::view::{View, view, view_mut};
use crate::cluster::node::{Exit, Node};
use crate::cluster::simulation::world::Simulation;
use crate::peer::ids::{GroupId, Incarnation};
use crate::peer::message::PeerMessage;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use ticketing_lock_core::SessionId;
use ticketing_raft_log::{Body, Message, NodeId, VoteKind, Write};

/// The keys of votes and admissions begin with a group and a member.
#[derive(Default)]
pub(crate) struct Promises {
    /// The candidate that a member has voted for, by term.
    votes: BTreeMap<(GroupId, NodeId, u64), NodeId>,
    /// The latest term in which a member has acknowledged entries, and the last of them.
    acknowledged: BTreeMap<(GroupId, NodeId), (u64, u64)>,
    /// The process for which a leader has reserved a node id.
    admitted: BTreeMap<(GroupId, NodeId), Incarnation>,
    /// The clients that have connected since their cluster records addresses.
    clients: BTreeMap<SessionId, SocketAddr>,
}

impl Promises {
    pub(crate) fn record_admissions(&mut self, locks: &View<'_>) {
        for (incarnation, node) in
            locks.leadership.iter().flat_map(|own| own.admissions().admitted())
        {
            self.admitted.insert((locks.group, node), incarnation);
        }
    }

    /// Checks a message that arrives at the process `receiver`.
    pub(crate) fn check_message(&mut self, message: &PeerMessage, receiver: Incarnation) {
        match *message {
            PeerMessage::Admitted { group, node, .. } => {
                let meant = *self.admitted.entry((group, node)).or_insert(receiver);
                assert_eq!(meant, receiver, "a process is told the id of another one");
            }
            PeerMessage::Raft { group, message: Message { from, to, term, ref body } }
                if matches!(body, Body::VoteReply { kind: VoteKind::Real, granted: true, .. }) =>
            {
                let first = *self.votes.entry((group, from, term)).or_insert(to);
                assert_eq!(first, to, "{from} votes twice in term {term}");
            }
            PeerMessage::Raft {
                group,
                message: Message { from, term, body: Body::Appended { index, .. }, .. },
            } => {
                let last = self.acknowledged.entry((group, from)).or_default();
                *last = (term, index).max(*last);
            }
            _ => {}
        }
    }

    pub(crate) fn record_client(&mut self, session: SessionId, at: SocketAddr) {
        self.clients.insert(session, at);
    }

    /// Checks that a replica knows the clients of its locks. Floods fill only later places.
    pub(crate) fn check_clients(&self, locks: &View<'_>) {
        locks.replica.table().visit_sessions(0, 100, |session| {
            if let Some(address) = self.clients.get(&session) {
                let known = locks.replica.clients().get(session).map(|client| client.address());
                assert_eq!(known, Some(*address), "the client of a lock is not known");
            }
        });
    }

    /// Checks a member that a new process resumes.
    pub(crate) fn check_resumed(&self, locks: &mut Node) {
        let group = view(locks).group;
        let Some(log) = view_mut(locks).member.map(|member| &mut member.log) else { return };
        let (member, last) = ((group, log.id()), log.status().last);
        let Write { term, vote, .. } = log.take_write();
        let mut votes =
            self.votes.range((member.0, member.1, term)..(member.0, member.1, u64::MAX));
        let remembers = votes.all(|((.., of), given)| (*of, Some(*given)) == (term, vote));
        assert!(remembers, "{} has forgotten its vote", log.id());
        let has_all = self.acknowledged.get(&member).is_none_or(|it| *it <= (term, last));
        assert!(has_all, "{} has forgotten entries that it has acknowledged", log.id());
    }
}

impl Simulation {
    /// Checks that the slot's process has a reason to exit.
    pub(crate) fn check_exit(&self, slot: u8, exit: Exit) {
        match exit {
            Exit::Diverged(_) => {
                assert!(self.is_corrupted(slot), "slot {slot} has the right state: {exit:?}");
            }
            Exit::Replaced | Exit::MissingEntries | Exit::Outdated | Exit::Superseded(_) => {}
        }
    }
}
