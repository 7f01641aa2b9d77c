//! The state that a node keeps only while it is the leader.

use super::admissions::Admissions;
use super::proposals::Proposals;
use super::unanswered::{Kind, Unanswered};
use crate::cluster::log::batch::{Operation, Operations};
use crate::cluster::log::orphans::Orphans;
use crate::marks::mark;
use crate::peer::message::Orphan;
use crate::peer::version::Version;
use crate::requests::replies::request_id;
use crate::requests::sessions::Sessions;
use crate::requests::statistics::histogram::Histogram;
use ticketing_lock_core::{Command, Instant, Owner, SessionId};
use ticketing_raft_log::ProposalId;
use ticketing_wire_codec::{Reply, Slot};

/// A leader's state for one term. Created when this node is elected, and dropped when it stops
/// leading.
#[derive(Debug, Default)]
pub(crate) struct Leadership {
    proposals: Proposals,
    unanswered: Unanswered,
    admissions: Admissions,
    /// For each session index, the last session whose client address this leader has put in the
    /// log.
    recorded_clients: Vec<Option<SessionId>>,
    has_applied_own_entry: bool,
    proposed_version: Option<Version>,
}

impl Leadership {
    pub(crate) const fn proposals(&self) -> &Proposals {
        &self.proposals
    }

    pub(crate) const fn proposals_mut(&mut self) -> &mut Proposals {
        &mut self.proposals
    }

    pub(crate) const fn unanswered(&self) -> &Unanswered {
        &self.unanswered
    }

    pub(crate) const fn unanswered_mut(&mut self) -> &mut Unanswered {
        &mut self.unanswered
    }

    pub(crate) const fn admissions(&self) -> &Admissions {
        &self.admissions
    }

    pub(crate) const fn admissions_mut(&mut self) -> &mut Admissions {
        &mut self.admissions
    }

    /// Whether an entry that this leader proposed in its term is applied. The first one removes
    /// the waiters of earlier terms, so from then on every waiter belongs to this leader.
    pub(crate) const fn has_applied_own_entry(&self) -> bool {
        self.has_applied_own_entry
    }

    pub(crate) fn entry_applied(
        &mut self,
        proposal: ProposalId,
        commits: &mut Histogram,
        now: Instant,
    ) {
        self.proposals.applied(proposal, commits, now);
        self.has_applied_own_entry = true;
        // Once all entries are applied, every request must have produced an event. A request
        // without one would block all later replies.
        debug_assert!(self.proposals.count() > 0 || self.unanswered.is_decided());
    }

    /// The version of the protocol that this leader has proposed to use, if any.
    pub(crate) const fn proposed_version(&self) -> Option<Version> {
        self.proposed_version
    }

    pub(crate) const fn set_proposed_version(&mut self, proposed: Version) {
        self.proposed_version = Some(proposed);
    }

    /// Replicates a client's address before its session's first acquire of the term, so that every
    /// node can show who holds a lock. This is repeated in each term, because other leaders use the
    /// same session indices, and may have overwritten the address on the replicas.
    #[inline]
    pub(crate) fn record_client(&mut self, sessions: &Sessions, session: SessionId) {
        if self.recorded_clients.get(session.index() as usize) != Some(&Some(session)) {
            self.record_new_client(sessions, session);
        }
    }

    #[cold]
    fn record_new_client(&mut self, sessions: &Sessions, session: SessionId) {
        let index = session.index() as usize;
        if self.recorded_clients.len() <= index {
            self.recorded_clients.resize(index + 1, None);
        }
        self.recorded_clients[index] = Some(session);
        if let Some(client) = sessions.clients.get(session) {
            self.proposals.push(|batch| batch.push_client(client));
        }
    }

    /// Ends the leadership and answers every outstanding request. Requests that were never proposed
    /// have had no effect, so they are redirected. The rest get `Indeterminate`, because they may
    /// have taken effect, or may yet.
    pub(crate) fn end(self, sessions: &mut Sessions, leader: Option<Slot>, orphans: &mut Orphans) {
        let mut remaining = self.unanswered.into_remaining();
        for entry in self.proposals.unproposed() {
            each_owner(entry, |owner, kind| {
                if remaining.take(owner, kind) {
                    mark!(UnproposedRequestRedirected);
                    let reply = Reply::Moved { request_id: request_id(owner), leader };
                    sessions.post(owner.session, reply);
                }
            });
        }

        // An in-flight acquire whose connection has closed may still be granted without its client
        // knowing, so record it as an orphan.
        for entry in self.proposals.undecided() {
            each_owner(entry, |owner, kind| {
                if kind == Kind::Acquire && !remaining.has_acquire(owner) {
                    mark!(UndecidedAcquireOrphaned);
                    orphans.add(Orphan { owner, token: 0 });
                }
            });
        }

        remaining.give_up(sessions);
        for session in sessions.ids() {
            sessions.end_all_waiting(session);
        }
    }
}

#[cfg(test)]
impl Leadership {
    /// Panics unless the requests, the entries and the lock table agree with each other.
    pub(crate) fn check_invariants(
        &self,
        replica: &crate::cluster::log::replica::Replica,
        sessions: &Sessions,
    ) {
        self.proposals.check_invariants();
        self.unanswered.check_invariants(sessions);
        self.admissions.check_invariants();

        // The entries also contain the leader's own commands, which have no request.
        let mut requests = self.unanswered.undecided().peekable();
        let mut key_count = 0;
        for entry in self.proposals.undecided().chain(self.proposals.unproposed()) {
            let mut operations = Operations::new(entry);
            while let Some(operation) = operations.next() {
                let next = request_of(&operation).and_then(|own| requests.next_if_eq(&own));
                if let (Some(_), Operation::Command(Command::Acquire { keys, .. })) =
                    (next, operation)
                {
                    key_count += keys.len();
                }
            }
        }
        assert_eq!(requests.next(), None, "a request is in no entry, or out of order");
        assert_eq!(replica.undecided_key_count(), key_count, "the keys of undecided acquires");

        let (waiter_count, queued_count) =
            (replica.table().waiter_count(), self.unanswered.queued_count());
        assert!(queued_count <= waiter_count, "a queued request has no waiter");
        if self.proposals.count() == 0 {
            assert_eq!(queued_count, waiter_count, "a waiter has no client");
            // An orphan without a token may have to wait until all members know withdrawals.
            let kept = replica.orphans().iter().find(|orphan| orphan.token > 0);
            assert_eq!(kept, None, "an orphaned lock isn't revoked");
        }
        if !self.has_applied_own_entry {
            assert!(self.unanswered.is_empty(), "a request was admitted before the first entry");
        }
    }
}

/// Visits the owner and the kind of every request in an entry.
fn each_owner(entry: &[u8], mut visit: impl FnMut(Owner, Kind)) {
    let mut operations = Operations::new(entry);
    while let Some(operation) = operations.next() {
        if let Some((owner, kind)) = request_of(&operation) {
            visit(owner, kind);
        }
    }
}

/// The owner and the kind of an operation, if it is one that a client can ask for.
const fn request_of(operation: &Operation<'_>) -> Option<(Owner, Kind)> {
    match *operation {
        Operation::Command(Command::Acquire { owner, .. }) => Some((owner, Kind::Acquire)),
        Operation::Command(
            Command::Release { owner, .. }
            | Command::Renew { owner, .. }
            | Command::Withdraw { owner, .. },
        ) => Some((owner, Kind::Other)),
        _ => None,
    }
}
