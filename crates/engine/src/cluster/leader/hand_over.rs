//! A planned stop: the leader hands its leadership over before it ends.

use crate::cluster::membership::bootstrap::later;
use crate::cluster::node::replicated::Replicated;
use crate::limits::HAND_OVER_TIME_MAX;
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Command, Instant};

/// The progress of a planned stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandOver {
    /// No stop was requested.
    Inactive,
    /// The node stops but does not lead. If it becomes leader after all, it hands leadership on,
    /// but only once: nodes that all stop would pass it around for ever.
    Following,
    /// No request is admitted any more. Entries that were proposed are awaited.
    Draining,
    /// The removal of all waiters is proposed.
    Clearing,
    /// The leadership transfer is under way.
    Transferring,
    /// The node no longer leads, or no successor took over in time.
    Done,
}

impl Replicated {
    /// Starts to hand leadership over, for a planned stop.
    pub(crate) fn begin_hand_over(&mut self, sessions: &mut Sessions, now: Instant) {
        if self.hand_over == HandOver::Inactive {
            let is_needed = self.is_leader();
            self.hand_over = if is_needed { HandOver::Draining } else { HandOver::Following };
            self.hand_over_until = later(now, HAND_OVER_TIME_MAX);
            self.drive(sessions, now);
        }
    }

    /// Whether a planned stop can proceed: this node does not lead, and the waiters that it removed
    /// were redirected or the time for that is over.
    pub(crate) fn is_handed_over(&self, now: Instant) -> bool {
        let is_told = self.moved_waiters.is_empty() || now >= self.hand_over_until;
        matches!(self.hand_over, HandOver::Following | HandOver::Done) && is_told
    }

    /// Takes the next step of a planned stop, if it is due. Returns whether it did.
    pub(crate) fn continue_hand_over(&mut self, now: Instant) -> bool {
        let Some(log) = &mut self.log else { return false };
        let is_over = now >= self.hand_over_until || self.leadership.is_none();
        let is_applied = self.leadership.as_ref().is_none_or(|leader| leader.in_flight.is_empty());
        let is_quiet = self.pending.is_empty() && is_applied;
        match self.hand_over {
            HandOver::Inactive | HandOver::Following | HandOver::Done => return false,
            _ if is_over => {
                self.hand_over = HandOver::Done;
                self.has_stalled = true;
                return false;
            }
            HandOver::Draining if is_quiet => {
                self.hand_over = HandOver::Clearing;
                self.enqueue(Command::ClearWaiters);
            }
            HandOver::Clearing if is_quiet => {
                self.hand_over = HandOver::Transferring;
                log.hand_over(&mut self.replica, &mut self.out);
            }
            // The chosen successor has crashed or does not respond; try another one.
            HandOver::Transferring if !log.is_handing_over() => {
                log.hand_over(&mut self.replica, &mut self.out);
                return log.is_handing_over();
            }
            HandOver::Draining | HandOver::Clearing | HandOver::Transferring => return false,
        }
        true
    }
}
