//! The leader hands its leadership over: before a planned stop, or to go on as a follower.

use crate::limits::HAND_OVER_TIME_MAX;
use crate::requests::sessions::Sessions;
use std::collections::BTreeMap;
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};
use ticketing_wire_codec::{Reply, RequestId, Slot};

/// The progress of a hand-over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    /// None was requested, or the node has stepped down.
    #[default]
    Inactive,
    /// The node stops but does not lead. If it becomes leader after all, it hands leadership on,
    /// but only once: nodes that all stop would pass it around for ever.
    Following,
    /// No request is admitted any more. Entries that were proposed are awaited.
    Draining,
    /// The removal of all waiters is proposed.
    Clearing,
    /// All is applied. The best successor has until then to acknowledge the last entry.
    Choosing(Instant),
    /// The leadership transfer is under way.
    Transferring,
    /// The node no longer leads, or no successor took over in time.
    Done,
}

#[derive(Debug, Default)]
pub(crate) struct HandOver {
    stage: Stage,
    until: Instant,
    /// Whether the node goes on afterwards.
    is_stepping_down: bool,
    /// Waiters that the stop has removed. They are redirected once the next leader is known.
    waiters: BTreeMap<SessionId, Vec<RequestId>>,
}

impl HandOver {
    pub(crate) const fn stage(&self) -> Stage {
        self.stage
    }

    pub(crate) const fn is_stepping_down(&self) -> bool {
        self.is_stepping_down
    }

    /// Begins a hand-over after which the node goes on, unless one is under way.
    pub(crate) fn step_down(&mut self, now: Instant) {
        if self.stage == Stage::Inactive {
            self.begin(true, now);
            self.is_stepping_down = true;
        }
    }

    /// Returns whether a step-down ends now, with or without a successor. Waiters may be left.
    pub(crate) fn end_step_down(&mut self, now: Instant) -> bool {
        let ends = self.is_stepping_down && self.is_finished(now);
        if ends {
            self.stage = Stage::Inactive;
            self.is_stepping_down = false;
        }
        ends
    }

    /// Begins a planned stop. It takes over a step-down that is under way.
    pub(crate) fn begin(&mut self, is_leader: bool, now: Instant) {
        let has_stepped_down =
            std::mem::take(&mut self.is_stepping_down) && self.stage == Stage::Done;
        if self.stage == Stage::Inactive || has_stepped_down {
            self.stage = if is_leader { Stage::Draining } else { Stage::Following };
            self.until = now.after(HAND_OVER_TIME_MAX);
        }
    }

    /// Notes that the node has become the leader.
    pub(crate) fn record_leadership(&mut self) {
        if self.stage == Stage::Following {
            self.stage = Stage::Draining;
        }
    }

    /// Whether the stop can proceed: this node does not lead, and the waiters that it removed were
    /// redirected or the time for that is over.
    pub(crate) fn is_finished(&self, now: Instant) -> bool {
        let is_told = self.waiters.is_empty() || now >= self.until;
        matches!(self.stage, Stage::Following | Stage::Done) && is_told
    }

    /// Returns the stage that begins now, if one does. `is_quiet` says whether all own entries are
    /// applied, and is `None` unless the node leads. `patience` is how long a better successor is
    /// worth waiting for, if one is behind.
    pub(crate) fn advance(
        &mut self,
        is_quiet: Option<bool>,
        patience: Option<Duration>,
        is_transferring: bool,
        now: Instant,
    ) -> Option<Stage> {
        self.stage = match (self.stage, is_quiet) {
            (Stage::Inactive | Stage::Following | Stage::Done, _) => return None,
            _ if is_quiet.is_none() || now >= self.until => Stage::Done,
            (Stage::Draining, Some(true)) => Stage::Clearing,
            (Stage::Clearing, Some(true)) => match patience {
                // The transfer itself needs time too.
                Some(time) => Stage::Choosing(now.after(time.min(now.until(self.until) / 2))),
                None => Stage::Transferring,
            },
            (Stage::Choosing(until), Some(true)) if patience.is_none() || now >= until => {
                Stage::Transferring
            }
            // The chosen successor has crashed or does not respond; try another one.
            (Stage::Transferring, _) if !is_transferring => Stage::Transferring,
            _ => return None,
        };
        Some(self.stage)
    }

    pub(crate) fn add_waiter(&mut self, session: SessionId, request_id: RequestId) {
        self.waiters.entry(session).or_default().push(request_id);
    }

    pub(crate) fn redirect_session(
        &mut self,
        sessions: &mut Sessions,
        session: SessionId,
        leader: Option<Slot>,
    ) {
        for request_id in self.waiters.remove(&session).unwrap_or_default() {
            sessions.post(session, Reply::Moved { request_id, leader });
        }
    }

    pub(crate) fn redirect_all(&mut self, sessions: &mut Sessions, leader: Option<Slot>) {
        while let Some(session) = self.waiters.keys().next().copied() {
            self.redirect_session(sessions, session, leader);
        }
    }
}
