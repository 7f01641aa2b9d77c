//! The way out of the log: turns the events of applied entries into replies to the requests that
//! wait for them.

use super::Node;
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::leader::unanswered::Kind;
use crate::cluster::log::old_leases::OLD_LEASES_OWNER;
use crate::cluster::log::replica::Answer;
use crate::peer::message::Orphan;
use crate::requests::BusyLimit;
use crate::requests::locks::Locks;
use crate::requests::replies::{Cause, refused, reply, request_id};
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Event, Instant, Owner};
use ticketing_wire_codec::ErrorCode;

impl Node {
    pub(super) fn route_answers(&mut self, sessions: &mut Sessions, now: Instant) {
        let mut answers = self.replica.take_answers();
        let mut waiter_lease = None;
        for answer in answers.drain(..) {
            match (answer, &mut self.leadership) {
                // The same call three times, so that each is compiled for its kind of event.
                (Answer::Event(Cause::Acquire, event @ Event::Granted { key_count: 1, .. }), _) => {
                    self.route(sessions, Cause::Acquire, event, now);
                }
                (Answer::Event(Cause::Release, event @ Event::Released { .. }), _) => {
                    self.route(sessions, Cause::Release, event, now);
                }
                (Answer::Event(cause, event), _) => {
                    if let (Some(lease), Event::Granted { owner, token, .. }) =
                        (waiter_lease.take(), event)
                        && self.skips(sessions, owner, lease, now)
                    {
                        self.skip(sessions, Orphan { owner, token });
                    } else {
                        self.route(sessions, cause, event, now);
                    }
                }
                (Answer::WaiterLease(seconds), _) => waiter_lease = Some(seconds),
                (Answer::Expired(session, held), _) => sessions.note_expiry(session, held, now),
                (Answer::Done(proposal), Some(leadership)) => {
                    leadership.entry_applied(proposal, &mut self.commits, now);
                }
                // Entries of an earlier term may still be applied after it.
                (Answer::Done(_), None) => {}
            }
        }
        self.replica.reuse_answers(answers);
    }

    /// Decides whether a waiter loses its turn, because its client is frozen. None does during a
    /// hand-over, which would have to wait for one entry after another.
    fn skips(&self, sessions: &mut Sessions, owner: Owner, lease: u8, now: Instant) -> bool {
        self.hand_over.stage() == Stage::Inactive
            && sessions.is_open(owner.session)
            && !self.is_undecided(owner.session)
            && sessions.skips(owner.session, lease, now)
    }

    /// Refuses a waiter in place of its grant, and takes that grant back.
    fn skip(&mut self, sessions: &mut Sessions, grant: Orphan) {
        let owner = grant.owner;
        if self.leadership.as_mut().is_some_and(|own| own.unanswered_mut().take_queued(owner)) {
            sessions.end_waiting(owner.session);
            sessions.post(owner.session, refused(owner, ErrorCode::NotActive));
        }
        #[cfg(test)]
        self.replica.note_skipped(owner, grant.token);
        self.abandon(grant);
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn route(&mut self, sessions: &mut Sessions, cause: Cause, event: Event, now: Instant) {
        let mut unanswered = self.leadership.as_mut().map(Leadership::unanswered_mut);
        match (event, &mut unanswered) {
            (Event::Queued { owner, .. }, Some(unanswered)) => {
                unanswered.queue(sessions, owner, now)
            }
            (Event::Refused { owner, reason }, _) if sessions.is_open(owner.session) => {
                if let Some(limit) = BusyLimit::of(reason) {
                    sessions.busy.note(limit, owner.session);
                }
            }
            // The first entry of a term removes waiters too, but those were answered in their own.
            (Event::WaiterDropped { owner }, Some(unanswered)) if cause == Cause::ClearWaiters => {
                let is_open = unanswered.take_queued(owner);
                if is_open {
                    sessions.end_waiting(owner.session);
                    match self.hand_over.stage() {
                        Stage::Clearing => {
                            self.hand_over.add_waiter(owner.session, request_id(owner))
                        }
                        _ => sessions.post(owner.session, refused(owner, ErrorCode::NotActive)),
                    }
                }
            }
            _ => {}
        }
        let Some((owner, reply)) = reply(cause, event) else { return };
        if owner == OLD_LEASES_OWNER {
            return;
        }
        let is_release = matches!(
            event,
            Event::NotRenewed { .. } | Event::Renewed { .. } | Event::Withdrawn { .. }
        ) || !matches!(event, Event::Granted { .. })
            && matches!(cause, Cause::Release | Cause::ReleaseSet);
        let has_waited = !is_release && cause != Cause::Acquire;
        let kind = if is_release { Kind::Release } else { Kind::Acquire };
        let is_open = unanswered.is_some_and(|unanswered| match has_waited {
            true => unanswered.take_queued(owner),
            false => unanswered.take_decided(owner, kind),
        });
        if is_open {
            if !is_release {
                sessions.end_waiting(owner.session);
            }
            if !has_waited {
                // A client sends no probe while it waits for the answer to the last.
                sessions.get(owner.session).silence.restart(now);
            }
            sessions.post(owner.session, reply);
            if has_waited && matches!(cause, Cause::Release | Cause::ReleaseSet) {
                sessions.hasten(owner.session);
            }
        } else if let Event::Granted { token, .. } = event {
            // No request waits for the grant any more.
            self.abandon(Orphan { owner, token });
        }
    }
}
