//! What a node has only while it leads.

use super::admissions::Admissions;
use super::lease_demand::LeaseDemand;
use super::proposals::Proposals;
use super::unanswered::{Kind, Unanswered};
use crate::cluster::log::batch::{Operation, Operations};
use crate::cluster::log::orphans::Orphans;
use crate::peer::message::Orphan;
use crate::requests::histogram::Histogram;
use crate::requests::replies::request_id;
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Command, Instant, Owner, SessionId};
use ticketing_raft_log::ProposalId;
use ticketing_wire_codec::{Reply, Slot};

/// Created when a term of this node begins, and dropped when it ends.
#[derive(Debug, Default)]
pub(crate) struct Leadership {
    proposals: Proposals,
    unanswered: Unanswered,
    admissions: Admissions,
    lease_demand: LeaseDemand,
    /// The last session with each index whose client this leader has recorded.
    recorded_clients: Vec<Option<SessionId>>,
    has_applied_own_entry: bool,
    has_raised_token_floor: bool,
    proposed_version: u16,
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

    pub(crate) const fn lease_demand(&self) -> &LeaseDemand {
        &self.lease_demand
    }

    pub(crate) const fn lease_demand_mut(&mut self) -> &mut LeaseDemand {
        &mut self.lease_demand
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
        // Every command of a request has an event. Otherwise it would hold back all later replies.
        debug_assert!(self.proposals.count() > 0 || self.unanswered.is_decided());
    }

    /// Returns `true` the first time.
    pub(crate) const fn take_token_floor_raise(&mut self) -> bool {
        !std::mem::replace(&mut self.has_raised_token_floor, true)
    }

    /// The version of the protocol that this leader has proposed to use. 0 if none.
    pub(crate) const fn proposed_version(&self) -> u16 {
        self.proposed_version
    }

    pub(crate) const fn set_proposed_version(&mut self, proposed: u16) {
        self.proposed_version = proposed;
    }

    /// Proposes the address of a session's client before its first acquire of the term, so that
    /// every node can name the holder of a lock. Replicas may have forgotten it since an earlier
    /// term, because other leaders use the same indices.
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

    /// Answers every open request. One that was not proposed has no effect, so its client is
    /// redirected. Any other may have taken effect or still may.
    pub(crate) fn end(self, sessions: &mut Sessions, leader: Option<Slot>, orphans: &mut Orphans) {
        let mut remaining = self.unanswered.into_remaining();
        for entry in self.proposals.unproposed() {
            each_owner(entry, |owner, kind| {
                if remaining.take(owner, kind) {
                    let reply = Reply::Moved { request_id: request_id(owner), leader };
                    sessions.post(owner.session, reply);
                }
            });
        }

        // The connections of these acquires have ended, so no client learns who has the lock.
        for entry in self.proposals.undecided() {
            each_owner(entry, |owner, kind| {
                if kind == Kind::Acquire && !remaining.has_acquire(owner) {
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

/// Visits the owner and the kind of every request in an entry.
fn each_owner(entry: &[u8], mut visit: impl FnMut(Owner, Kind)) {
    let mut operations = Operations::new(entry);
    while let Some(operation) = operations.next() {
        match operation {
            Operation::Command(Command::Acquire { owner, .. }) => visit(owner, Kind::Acquire),
            Operation::Command(
                Command::Release { owner, .. }
                | Command::Renew { owner, .. }
                | Command::Withdraw { owner, .. },
            ) => {
                visit(owner, Kind::Other);
            }
            _ => {}
        }
    }
}
