//! Hands leadership over to another node, either before a planned stop or to step down.

use crate::limits::HAND_OVER_TIME_MAX;
use crate::requests::sessions::Sessions;
use std::collections::BTreeMap;
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};
use ticketing_wire_codec::{Reply, RequestId, Slot};

/// The progress of a hand-over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    /// No hand-over is in progress.
    #[default]
    Inactive,
    /// The node is stopping as a follower. If it is elected anyway, it hands leadership over, but
    /// only once. Otherwise nodes that are all stopping would pass it around for ever.
    Following,
    /// The leader admits no new requests, and is waiting for its pending entries to be applied.
    Draining,
    /// The leader is waiting for the entry that removes all waiters to be applied.
    Clearing,
    /// All entries are applied. The preferred successor has until this deadline to acknowledge the
    /// last one.
    Choosing(Instant),
    /// The leadership transfer is under way.
    Transferring,
    /// The leadership has ended, or no successor took over in time.
    Done,
}

#[derive(Debug, Default)]
pub(crate) struct HandOver {
    stage: Stage,
    until: Instant,
    /// Whether the node will keep running after the hand-over, rather than stop.
    is_stepping_down: bool,
    /// The waiters that the hand-over has removed. Their redirects are held back, so that they can
    /// name the next leader.
    waiters: BTreeMap<SessionId, Vec<RequestId>>,
}

impl HandOver {
    pub(crate) const fn stage(&self) -> Stage {
        self.stage
    }

    pub(crate) const fn is_stepping_down(&self) -> bool {
        self.is_stepping_down
    }

    /// Starts a hand-over after which the node keeps running. Does nothing if one is in progress.
    pub(crate) fn step_down(&mut self, now: Instant) {
        if self.stage == Stage::Inactive {
            self.begin(true, now);
            self.is_stepping_down = true;
        }
    }

    /// Ends a step-down that has completed or timed out, and returns whether it did. The caller
    /// must then redirect any remaining waiters.
    pub(crate) fn end_step_down(&mut self, now: Instant) -> bool {
        let ends = self.is_stepping_down && self.is_finished(now);
        if ends {
            self.stage = Stage::Inactive;
            self.is_stepping_down = false;
        }
        ends
    }

    /// Starts the hand-over for a planned stop. A step-down in progress becomes that hand-over.
    pub(crate) fn begin(&mut self, is_leader: bool, now: Instant) {
        let has_stepped_down =
            std::mem::take(&mut self.is_stepping_down) && self.stage == Stage::Done;
        if self.stage == Stage::Inactive || has_stepped_down {
            self.stage = if is_leader { Stage::Draining } else { Stage::Following };
            self.until = now.after(HAND_OVER_TIME_MAX);
        }
    }

    /// Records that this node has become the leader. If it is stopping and hasn't tried a hand-over
    /// yet, it starts one.
    pub(crate) fn record_leadership(&mut self) {
        if self.stage == Stage::Following {
            self.stage = Stage::Draining;
        }
    }

    /// Whether the hand-over is over: either this node has become a follower and redirected the
    /// waiters that it removed, or time has run out.
    pub(crate) fn is_finished(&self, now: Instant) -> bool {
        let is_told = self.waiters.is_empty() || now >= self.until;
        matches!(self.stage, Stage::Following | Stage::Done) && is_told
    }

    /// Moves to the next stage if possible, and returns that stage.
    ///
    /// `is_quiet` is whether all of this leader's entries are applied, or `None` if the node isn't
    /// the leader. `patience` is how long to wait for the preferred successor, or `None` if it
    /// isn't behind.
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
                // Leave at least half of the remaining time for the transfer itself.
                Some(time) => Stage::Choosing(now.after(time.min(now.until(self.until) / 2))),
                None => Stage::Transferring,
            },
            (Stage::Choosing(until), Some(true)) if patience.is_none() || now >= until => {
                Stage::Transferring
            }
            // The transfer has failed or found no successor, so try again.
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

#[cfg(test)]
impl HandOver {
    pub(crate) fn check_invariants(&self, sessions: &Sessions) {
        let has_begun = !matches!(self.stage, Stage::Inactive | Stage::Following);
        assert!(has_begun || !self.is_stepping_down, "a step-down is at {:?}", self.stage);

        // A stopping follower may still have the waiters of a step-down that has just ended.
        let is_active = self.stage != Stage::Inactive;
        assert!(is_active || self.waiters.is_empty(), "removed waiters get no redirect");
        for session in self.waiters.keys() {
            assert!(sessions.is_open(*session), "a redirect is kept for the closed {session:?}");
        }
    }
}
