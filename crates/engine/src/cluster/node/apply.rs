//! Turns the events from applied log entries into replies to clients.

use super::roles::AsLeader;
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::unanswered::Kind;
use crate::cluster::log::old_leases::OLD_LEASES_OWNER;
use crate::cluster::log::replica::Answer;
use crate::marks::mark;
use crate::peer::message::Orphan;
use crate::requests::BusyLimit;
use crate::requests::replies::{Cause, refused, reply, request_id};
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Event, Instant, Owner};
use ticketing_wire_codec::ErrorCode;

/// The kind of request that an event answers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answered {
    /// An acquire that was decided as soon as it was applied, without queueing.
    Acquire,
    /// An acquire that has waited in a queue, until another command ended its wait.
    Waiter,
    /// A release, a renewal or a withdrawal. These never wait in a queue.
    Other,
}

impl AsLeader<'_> {
    pub(super) fn route_answers(&mut self, sessions: &mut Sessions, now: Instant) {
        let mut answers = self.member.replica.take_answers();
        for answer in answers.drain(..) {
            match answer {
                // The two most common events get their own arms, so that the compiler can
                // specialise the inlined `route` for each.
                Answer::Event(Cause::Acquire, event @ Event::Granted { key_count: 1, .. }) => {
                    self.route(sessions, Cause::Acquire, event, now);
                }
                Answer::Event(Cause::Release, event @ Event::Released { .. }) => {
                    self.route(sessions, Cause::Release, event, now);
                }
                Answer::Event(cause, event) => self.route(sessions, cause, event, now),
                Answer::Expired(session, held) => sessions.record_expiry(session, held, now),
                Answer::Done(proposal) => {
                    self.leadership.entry_applied(proposal, &mut self.process.commits, now);
                }
            }
        }
        self.member.replica.reuse_answers(answers);
    }

    /// Works out which kind of request an event answers, if any, and replies to that request.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn route(&mut self, sessions: &mut Sessions, cause: Cause, event: Event, now: Instant) {
        let answered = match (event, cause) {
            (Event::Granted { .. } | Event::TimedOut { .. }, Cause::Acquire) => Answered::Acquire,
            (Event::Granted { owner, token, lease_seconds, .. }, _) => {
                if self.skips(sessions, owner, lease_seconds, now) {
                    return self.skip(sessions, Orphan { owner, token });
                }
                Answered::Waiter
            }
            (Event::TimedOut { .. }, _) => Answered::Waiter,
            (Event::Refused { owner, reason }, Cause::Acquire) => {
                mark!(TableRefuses);
                if let Some(limit) = BusyLimit::of(reason)
                    && sessions.is_open(owner.session)
                {
                    sessions.busy.record(limit, owner.session);
                }
                Answered::Acquire
            }
            (
                Event::GroupMismatch { .. }
                | Event::NotHeld { .. }
                | Event::NotRenewed { .. }
                | Event::Refused { .. }
                | Event::Released { .. }
                | Event::Renewed { .. }
                | Event::Withdrawn { .. },
                _,
            ) => Answered::Other,
            (Event::Queued { owner, .. }, _) => {
                return self.leadership.unanswered_mut().queue(sessions, owner, now);
            }
            (Event::WaiterDropped { owner }, Cause::ClearWaiters) => {
                return self.dismiss(sessions, owner);
            }
            (Event::Expired { .. } | Event::WaiterDropped { .. }, _) => return,
        };

        self.answer(sessions, answered, cause, event, now);
    }

    /// Queues the reply for an event. If the event is a grant and its request is no longer waiting,
    /// the grant is revoked instead.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn answer(
        &mut self,
        sessions: &mut Sessions,
        answered: Answered,
        cause: Cause,
        event: Event,
        now: Instant,
    ) {
        let Some((owner, reply)) = reply(cause, event) else { return };
        if owner == OLD_LEASES_OWNER {
            return;
        }

        if self.take_request(sessions, owner, answered) {
            sessions.post(owner.session, reply);
            if answered != Answered::Waiter {
                // Measure the client's silence from this reply, because a client doesn't send
                // another liveness probe until its previous one is answered.
                sessions.get(owner.session).silence.restart(now);
            } else if matches!(cause, Cause::Release | Cause::ReleaseSet) {
                sessions.wake_earlier(owner.session);
            }
        } else if let Event::Granted { token, .. } = event {
            mark!(GrantWithoutClient);
            self.abandon(Orphan { owner, token });
        }
    }

    /// Marks a request as answered. Returns `false` if no reply is owed, for example because its
    /// connection has closed.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn take_request(&mut self, sessions: &mut Sessions, owner: Owner, answered: Answered) -> bool {
        let unanswered = self.leadership.unanswered_mut();
        let is_open = match answered {
            Answered::Acquire => unanswered.take_decided(owner, Kind::Acquire),
            Answered::Waiter => unanswered.take_queued(owner),
            Answered::Other => return unanswered.take_decided(owner, Kind::Other),
        };
        if is_open {
            sessions.end_waiting(owner.session);
        }
        is_open
    }

    /// Decides whether to skip a waiter because its client is frozen. No waiter is skipped during a
    /// hand-over, because each skip adds a log entry that the hand-over would have to wait for.
    fn skips(&self, sessions: &mut Sessions, owner: Owner, lease: u8, now: Instant) -> bool {
        self.process.hand_over.stage() == Stage::Inactive
            && sessions.is_open(owner.session)
            && !self.leadership.unanswered().is_undecided(owner.session)
            && sessions.skips(owner.session, lease, now)
    }

    /// Skips a frozen waiter: sends it a refusal instead of its grant, and revokes the grant.
    fn skip(&mut self, sessions: &mut Sessions, grant: Orphan) {
        mark!(FrozenWaiterSkipped);
        let owner = grant.owner;
        if self.take_request(sessions, owner, Answered::Waiter) {
            self.refuse_waiter(sessions, owner);
        }
        #[cfg(test)]
        self.member.replica.record_skipped(owner, grant.token);
        self.abandon(grant);
    }

    /// Handles a waiter that `ClearWaiters` has removed. In a hand-over, it will be redirected to
    /// the next leader. In a drain, or when a single server stops, it is refused.
    fn dismiss(&mut self, sessions: &mut Sessions, owner: Owner) {
        // A term's first entry also clears waiters, but they belong to an earlier term and need no
        // reply from this leader.
        if self.take_request(sessions, owner, Answered::Waiter) {
            match self.process.hand_over.stage() {
                Stage::Clearing => {
                    self.process.hand_over.add_waiter(owner.session, request_id(owner))
                }
                _ => self.refuse_waiter(sessions, owner),
            }
        }
    }

    /// Replies `NotActive` to a waiter, and then announces the leader again, except in a hand-over.
    ///
    /// `NotActive` makes the client forget who the leader is. Without the announcement, its next
    /// renewal could go to a follower, and a client that often stalls might not follow the redirect
    /// before its lease ends.
    fn refuse_waiter(&self, sessions: &mut Sessions, owner: Owner) {
        sessions.post(owner.session, refused(owner, ErrorCode::NotActive));
        if self.process.hand_over.stage() == Stage::Inactive
            && let Some(leader) = self.process.announcement(self.member.log.id().slot())
        {
            sessions.post(owner.session, leader);
        }
    }
}
