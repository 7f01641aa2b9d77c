//! Tracks the requests that a leader has admitted but not yet answered. Unless its connection
//! closes first, each gets exactly one reply, no matter how the leadership ends.
//!
//! Requests are applied in the order in which they were admitted, so one FIFO queue can track them
//! all. Only acquires that then have to wait for a key move to a map.

use crate::requests::replies::request_id;
use crate::requests::sessions::Sessions;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use ticketing_lock_core::{Instant, Owner, SessionId};
use ticketing_wire_codec::Reply;

#[derive(Debug, Default)]
pub(crate) struct Unanswered {
    /// The requests whose entries haven't been applied yet, oldest first. A request stays here even
    /// if its session is removed.
    undecided: VecDeque<Request>,
    /// The number of unapplied requests per session, indexed by session index.
    counts: Vec<Counts>,
    /// The acquires that have been applied and are waiting for a key.
    queued: Tally,
}

/// Whether a request can wait in a queue and be granted a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Acquire,
    /// A release, a renewal or a withdrawal.
    Other,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    owner: Owner,
    kind: Kind,
    /// The session's `Counts::generation` when the request was admitted. A mismatch means that the
    /// session has since been removed.
    generation: u32,
}

/// Counts a session's requests whose entries haven't been applied yet.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    /// The number of requests, indexed by [`Kind`].
    undecided: [u32; 2],
    /// Incremented by each call to [`Unanswered::remove_session`] for this session index.
    generation: u32,
}

/// Counts requests by session and request id. A count exceeds 1 only if a client reuses an id
/// before it has received the reply.
#[derive(Debug, Default)]
struct Tally(BTreeMap<(SessionId, u64), u32>);

impl Tally {
    fn add(&mut self, owner: Owner) {
        *self.0.entry((owner.session, owner.request_id)).or_default() += 1;
    }

    /// Removes one request. Returns `false` if there is none.
    fn take(&mut self, owner: Owner) -> bool {
        let Entry::Occupied(mut entry) = self.0.entry((owner.session, owner.request_id)) else {
            return false;
        };
        *entry.get_mut() -= 1;
        if *entry.get() == 0 {
            entry.remove();
        }
        true
    }

    /// Removes all of a session's requests, and returns whether there were any.
    fn remove_session(&mut self, session: SessionId) -> bool {
        let ids: Vec<_> =
            self.0.range((session, 0)..=(session, u64::MAX)).map(|(id, _)| *id).collect();
        ids.iter().filter_map(|id| self.0.remove(id)).count() > 0
    }

    fn owners(self) -> impl Iterator<Item = Owner> {
        self.0.into_iter().flat_map(|((session, request_id), count)| {
            std::iter::repeat_n(Owner { session, request_id }, count as usize)
        })
    }
}

impl Unanswered {
    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn add(&mut self, owner: Owner, kind: Kind) {
        let index = owner.session.index() as usize;
        if self.counts.len() <= index {
            self.counts.resize(index + 1, Counts::default());
        }
        let counts = &mut self.counts[index];
        counts.undecided[kind as usize] += 1;
        self.undecided.push_back(Request { owner, kind, generation: counts.generation });
    }

    /// Removes a request whose command was applied, and returns whether its session is still
    /// waiting for the reply. Returns `false` for commands that the leader issued itself, which
    /// have an owner but no client request.
    #[inline]
    pub(crate) fn take_decided(&mut self, owner: Owner, kind: Kind) -> bool {
        let is_next = |request: &&Request| request.owner == owner && request.kind == kind;
        let Some(&Request { generation, .. }) = self.undecided.front().filter(is_next) else {
            return false;
        };
        self.undecided.pop_front();
        let counts = &mut self.counts[owner.session.index() as usize];
        let is_open = counts.generation == generation;
        counts.undecided[kind as usize] -= u32::from(is_open);
        is_open
    }

    /// Records that an acquire was applied and now has to wait for its key.
    pub(crate) fn queue(&mut self, sessions: &mut Sessions, owner: Owner, now: Instant) {
        if self.take_decided(owner, Kind::Acquire) {
            self.queued.add(owner);
            sessions.get(owner.session).silence.restart(now);
            sessions.wake_if_stalled(owner.session);
        }
    }

    /// Removes a queued acquire. Returns whether its session is still waiting for the reply.
    pub(crate) fn take_queued(&mut self, owner: Owner) -> bool {
        self.queued.take(owner)
    }

    /// Removes all of a session's requests. Returns whether any of them is waiting for a key, or
    /// may do so once it is applied.
    pub(crate) fn remove_session(&mut self, session: SessionId) -> bool {
        let Some(counts) = self.counts.get_mut(session.index() as usize) else { return false };
        let may_queue = counts.undecided[Kind::Acquire as usize] > 0;
        *counts = Counts { undecided: [0; 2], generation: counts.generation.wrapping_add(1) };
        self.queued.remove_session(session) || may_queue
    }

    /// Whether the session has a request whose entry hasn't been applied yet.
    pub(crate) fn is_undecided(&self, session: SessionId) -> bool {
        self.counts.get(session.index() as usize).is_some_and(|counts| counts.undecided != [0; 2])
    }

    /// Whether every request has had its command applied.
    pub(super) fn is_decided(&self) -> bool {
        self.undecided.is_empty()
    }

    /// Returns the requests that are left when leadership ends.
    pub(super) fn into_remaining(self) -> Remaining {
        let mut remaining = Remaining { acquires: self.queued, others: Tally::default() };
        for Request { owner, kind, generation } in self.undecided {
            if self.counts[owner.session.index() as usize].generation == generation {
                remaining.of(kind).add(owner);
            }
        }
        remaining
    }
}

#[cfg(test)]
impl Unanswered {
    pub(crate) fn is_empty(&self) -> bool {
        self.queued.0.is_empty() && self.counts.iter().all(|counts| counts.undecided == [0; 2])
    }

    pub(crate) fn queued_count(&self) -> usize {
        self.queued.0.values().sum::<u32>() as usize
    }

    /// The requests whose entries haven't been applied yet, oldest first.
    pub(crate) fn undecided(&self) -> impl ExactSizeIterator<Item = (Owner, Kind)> {
        self.undecided.iter().map(|request| (request.owner, request.kind))
    }

    /// Checks that the counts here and in the sessions match the requests, and that every reply
    /// that is owed has an open session to go to.
    pub(super) fn check_invariants(&self, sessions: &Sessions) {
        let mut undecided = vec![[0; 2]; self.counts.len()];
        for Request { owner, kind, generation } in &self.undecided {
            let index = owner.session.index() as usize;
            if self.counts[index].generation == *generation {
                assert!(sessions.is_open(owner.session), "{owner:?} has no session");
                undecided[index][*kind as usize] += 1;
            }
        }
        let counted = self.counts.iter().map(|counts| &counts.undecided);
        assert!(counted.eq(&undecided), "the counts of undecided requests");

        let mut waiting = undecided;
        for ((session, _), count) in &self.queued.0 {
            assert!(sessions.is_open(*session), "a waiter of the closed {session:?}");
            waiting[session.index() as usize][Kind::Acquire as usize] += count;
        }
        for (session, count) in sessions.waiting_counts() {
            let own = waiting.get(session.index() as usize);
            let expected = own.map_or(0, |counts| counts[Kind::Acquire as usize]);
            assert_eq!(count, expected, "the waiting acquires of {session:?}");
        }
    }
}

/// The requests that a former leader still has to answer.
pub(super) struct Remaining {
    acquires: Tally,
    others: Tally,
}

impl Remaining {
    /// Removes a request that the caller is about to answer. Returns `false` if it isn't found.
    pub(super) fn take(&mut self, owner: Owner, kind: Kind) -> bool {
        self.of(kind).take(owner)
    }

    pub(super) fn has_acquire(&self, owner: Owner) -> bool {
        self.acquires.0.contains_key(&(owner.session, owner.request_id))
    }

    /// Replies `Indeterminate` to every remaining request, because each may or may not take effect.
    pub(super) fn give_up(self, sessions: &mut Sessions) {
        for owner in self.acquires.owners().chain(self.others.owners()) {
            let request_id = request_id(owner);
            sessions.post(owner.session, Reply::Indeterminate { request_id });
        }
    }

    const fn of(&mut self, kind: Kind) -> &mut Tally {
        match kind {
            Kind::Acquire => &mut self.acquires,
            Kind::Other => &mut self.others,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: SessionId = SessionId::new(3, 1);
    const OWNER: Owner = Owner { session: SESSION, request_id: 7 };

    #[test]
    fn a_request_of_a_removed_session_is_not_taken_for_that_of_its_successor() {
        let mut unanswered = Unanswered::default();
        unanswered.add(OWNER, Kind::Acquire);
        assert!(unanswered.remove_session(SESSION));
        assert!(!unanswered.is_undecided(SESSION));
        unanswered.add(OWNER, Kind::Acquire);
        assert!(!unanswered.take_decided(OWNER, Kind::Acquire));
        assert!(unanswered.is_undecided(SESSION));
        assert!(unanswered.take_decided(OWNER, Kind::Acquire));
        assert!(unanswered.is_empty() && unanswered.is_decided());
    }

    #[test]
    fn a_command_of_the_leader_takes_no_request() {
        let mut unanswered = Unanswered::default();
        unanswered.add(OWNER, Kind::Acquire);
        assert!(!unanswered.take_decided(OWNER, Kind::Other));
        assert!(!unanswered.take_decided(Owner { request_id: 8, ..OWNER }, Kind::Acquire));
        assert!(unanswered.into_remaining().has_acquire(OWNER));
    }
}
