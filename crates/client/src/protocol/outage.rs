//! Tells since when no server has taken a call. BEHAVIOUR.md, "A long wait that no server takes".

use crate::limits::TAKEN_AFTER;
use crate::time::clock::Instant;

#[derive(Clone, Copy, Default)]
pub(crate) struct Outage {
    /// When the request was sent, until it is answered or lost.
    sent_at: Option<Instant>,
    /// When the last request ended that a server had taken.
    taken_until: Option<Instant>,
}

impl Outage {
    pub(crate) const fn sent(&mut self, now: Instant) {
        self.sent_at = Some(now);
    }

    /// Notes that the request was refused or lost. No server confirms that it has queued a request,
    /// so only the time until then shows that.
    pub(crate) fn failed(&mut self, now: Instant) {
        if self.sent_at.take().is_some_and(|sent_at| now >= sent_at + TAKEN_AFTER) {
            self.taken_until = Some(now);
        }
    }

    pub(crate) const fn round_over(&mut self, now: Instant) {
        *self = Self { sent_at: None, taken_until: Some(now) };
    }

    /// The beginning of the outage, or `None` while a server may have the request in its queue.
    pub(crate) fn since(self, begun_at: Instant) -> Option<Instant> {
        self.sent_at.is_none().then(|| self.taken_until.unwrap_or(begun_at))
    }
}
