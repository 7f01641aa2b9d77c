//! The requests that a leader has taken and not answered. Each one gets exactly one reply, however
//! leadership ends.

use crate::requests::sessions::Sessions;
use std::collections::BTreeMap;
use ticketing_lock_core::{Owner, SessionId};
use ticketing_wire_codec::{Reply, RequestId};

/// By session and request id.
#[derive(Debug, Default)]
pub(crate) struct Unanswered(BTreeMap<(SessionId, u64), Counts>);

/// The requests that share one id. There is more than one only if a client reuses an id before its
/// reply.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    acquires: u32,
    releases: u32,
    /// Acquires that are recorded and wait in a queue.
    queued: u32,
}

const fn id(owner: Owner) -> (SessionId, u64) {
    (owner.session, owner.request_id)
}

impl Unanswered {
    pub(crate) fn add_acquire(&mut self, owner: Owner) {
        self.0.entry(id(owner)).or_default().acquires += 1;
    }

    pub(crate) fn add_release(&mut self, owner: Owner) {
        self.0.entry(id(owner)).or_default().releases += 1;
    }

    /// Notes that an acquire waits in a queue.
    pub(crate) fn queue(&mut self, sessions: &mut Sessions, owner: Owner) {
        if let Some(counts) = self.0.get_mut(&id(owner)) {
            counts.queued += 1;
            sessions.wake_if_stalled(owner.session);
        }
    }

    /// Removes an acquire, which the caller answers. Returns `false` if no such request is open.
    pub(crate) fn take_acquire(&mut self, sessions: &mut Sessions, owner: Owner) -> bool {
        let is_open = self.take(owner, |counts| &mut counts.acquires);
        if is_open {
            sessions.end_waiting(owner.session);
        }
        is_open
    }

    /// Answers an acquire. Returns `false` if no such request is open.
    pub(crate) fn answer_acquire(
        &mut self,
        sessions: &mut Sessions,
        owner: Owner,
        reply: Reply,
    ) -> bool {
        let is_open = self.take_acquire(sessions, owner);
        if is_open {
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
        let is_open = self.take(owner, |counts| &mut counts.releases);
        if is_open {
            sessions.post(owner.session, reply);
        }
        is_open
    }

    /// Answers that each request may or may not take effect.
    pub(super) fn give_up(self, sessions: &mut Sessions) {
        for ((session, request_id), counts) in self.0 {
            let request_id = RequestId::new(request_id).expect("as taken in");
            for _ in 0..counts.acquires + counts.releases {
                sessions.post(session, Reply::Indeterminate { request_id });
            }
        }
    }

    /// Removes one request from the count. Returns `false` if there was none.
    fn take(&mut self, owner: Owner, count: impl FnOnce(&mut Counts) -> &mut u32) -> bool {
        let Some(counts) = self.0.get_mut(&id(owner)) else { return false };
        let count = count(counts);
        let is_any = *count > 0;
        *count = count.saturating_sub(1);
        counts.queued = counts.queued.min(counts.acquires);
        if counts.acquires + counts.releases == 0 {
            self.0.remove(&id(owner));
        }
        is_any
    }

    pub(super) fn contains(&self, owner: Owner) -> bool {
        self.0.contains_key(&id(owner))
    }

    /// Removes all requests of a session. Returns whether one of them may wait in a queue.
    pub(crate) fn remove_session(&mut self, session: SessionId) -> bool {
        let requests: Vec<_> = self.of_session(session).collect();
        for (id, _) in &requests {
            self.0.remove(id);
        }
        requests.iter().any(|(_, counts)| counts.acquires > 0)
    }

    /// Whether the effect of some request of the session is still undecided.
    pub(crate) fn is_undecided(&self, session: SessionId) -> bool {
        self.of_session(session)
            .any(|(_, counts)| counts.releases > 0 || counts.acquires > counts.queued)
    }

    fn of_session(&self, session: SessionId) -> impl Iterator<Item = ((SessionId, u64), Counts)> {
        self.0.range((session, 0)..=(session, u64::MAX)).map(|(id, counts)| (*id, *counts))
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    #[cfg(test)]
    pub(crate) fn acquire_count(&self) -> usize {
        self.0.values().map(|counts| counts.acquires as usize).sum()
    }
}
