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
use crate::requests::replies::{Cause, refused, reply, request_id};
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Event, Instant};
use ticketing_wire_codec::ErrorCode;

impl Node {
    pub(super) fn route_answers(&mut self, sessions: &mut Sessions, now: Instant) {
        let mut answers = self.replica.take_answers();
        for answer in answers.drain(..) {
            match (answer, &mut self.leadership) {
                // The same call three times, so that each is compiled for its kind of event.
                (Answer::Event(Cause::Acquire, event @ Event::Granted { key_count: 1, .. }), _) => {
                    self.route(sessions, Cause::Acquire, event);
                }
                (Answer::Event(Cause::Release, event @ Event::Released { .. }), _) => {
                    self.route(sessions, Cause::Release, event);
                }
                (Answer::Event(cause, event), _) => self.route(sessions, cause, event),
                (Answer::Done(proposal), Some(leadership)) => {
                    leadership.entry_applied(proposal, &mut self.commits, now);
                }
                // Entries of an earlier term may still be applied after it.
                (Answer::Done(_), None) => {}
            }
        }
        self.replica.reuse_answers(answers);
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn route(&mut self, sessions: &mut Sessions, cause: Cause, event: Event) {
        let mut unanswered = self.leadership.as_mut().map(Leadership::unanswered_mut);
        match (event, &mut unanswered) {
            (Event::Queued { owner, .. }, Some(unanswered)) => unanswered.queue(sessions, owner),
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
