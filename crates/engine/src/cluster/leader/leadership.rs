//! What a node has only while it leads: requests without a reply, entries without a majority.

use super::clients::RecordedClients;
use super::lease_demand::LeaseDemand;
use crate::cluster::log::batch::Batch;
use crate::requests::sessions::Sessions;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use ticketing_lock_core::{Instant, Owner, SessionId};
use ticketing_raft_log::{NodeId, ProposalId};
use ticketing_wire_codec::Reply;

/// Created when a term of this node begins, and dropped when it ends.
#[derive(Debug, Default)]
pub(crate) struct Leadership {
    /// Entries that are proposed and not applied yet, and when they were proposed.
    pub(crate) in_flight: VecDeque<(ProposalId, Bytes, Instant)>,
    /// The memory of the last batch, for the next one.
    pub(crate) spare_batch: Option<Batch>,
    /// Every unanswered request, by session and request id. Each one gets exactly one reply.
    pub(crate) unanswered: BTreeMap<(SessionId, u64), Unanswered>,
    /// Whether an entry that this leader proposed in its term is applied. The first one removes
    /// the waiters of earlier terms, so from then on every waiter belongs to this leader.
    pub(crate) has_applied_own_entry: bool,
    /// The version of the protocol that this leader has proposed to use. 0 if none.
    pub(crate) proposed_version: u16,
    /// Processes whose admission is proposed: slot and incarnation.
    pub(crate) admissions: BTreeMap<ProposalId, (u8, u64)>,
    /// Processes admitted in this term, by incarnation.
    pub(crate) admitted: BTreeMap<u64, NodeId>,
    /// The sessions whose clients this leader has recorded.
    pub(crate) clients: RecordedClients,
    pub(crate) lease_demand: LeaseDemand,
    pub(crate) has_lifted_tokens: bool,
}

/// The unanswered requests that share one id. There is more than one only if a client reuses an id
/// before its reply.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Unanswered {
    pub(crate) acquires: u32,
    pub(crate) releases: u32,
    /// Acquires that are recorded and wait in a queue.
    pub(crate) queued: u32,
}

impl Leadership {
    /// Answers an acquire. Returns `false` if no such request is open.
    pub(crate) fn answer_acquire(
        &mut self,
        sessions: &mut Sessions,
        owner: Owner,
        reply: Reply,
    ) -> bool {
        let is_open = self.take_unanswered(owner, |counts| &mut counts.acquires);
        if is_open {
            sessions.end_waiting(owner.session);
            sessions.post(owner.session, reply);
        }
        is_open
    }

    /// Answers a release. Returns `false` if no such request is open.
    pub(crate) fn answer_release(
        &mut self,
        sessions: &mut Sessions,
        owner: Owner,
        reply: Reply,
    ) -> bool {
        let is_open = self.take_unanswered(owner, |counts| &mut counts.releases);
        if is_open {
            sessions.post(owner.session, reply);
        }
        is_open
    }

    /// Removes one request from the count. Returns `false` if there was none.
    pub(crate) fn take_unanswered(
        &mut self,
        owner: Owner,
        count: impl FnOnce(&mut Unanswered) -> &mut u32,
    ) -> bool {
        let id = (owner.session, owner.request_id);
        let Some(counts) = self.unanswered.get_mut(&id) else { return false };
        let count = count(counts);
        let is_any = *count > 0;
        *count = count.saturating_sub(1);
        counts.queued = counts.queued.min(counts.acquires);
        if counts.acquires + counts.releases == 0 {
            self.unanswered.remove(&id);
        }
        is_any
    }

    /// Removes all requests of a session. Returns whether one of them may wait in a queue.
    pub(crate) fn remove_session(&mut self, session: SessionId) -> bool {
        let requests: Vec<_> = self.of_session(session).collect();
        for (id, _) in &requests {
            self.unanswered.remove(id);
        }
        requests.iter().any(|(_, counts)| counts.acquires > 0)
    }

    /// Whether the effect of some request of the session is still undecided.
    pub(crate) fn is_undecided(&self, session: SessionId) -> bool {
        self.of_session(session)
            .any(|(_, counts)| counts.releases > 0 || counts.acquires > counts.queued)
    }

    fn of_session(
        &self,
        session: SessionId,
    ) -> impl Iterator<Item = ((SessionId, u64), Unanswered)> {
        let of_session = self.unanswered.range((session, 0)..=(session, u64::MAX));
        of_session.map(|(id, counts)| (*id, *counts))
    }
}
