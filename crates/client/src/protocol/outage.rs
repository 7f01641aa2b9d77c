//! Tracks how long a call has gone without a server queueing its request.
//! See "A long wait that no server takes" in `clients/BEHAVIOUR.md`.

use crate::limits::TAKEN_AFTER;
use crate::time::clock::Instant;

#[derive(Clone, Copy, Default)]
pub(crate) struct Outage {
    /// When the request in flight was sent. `None` between attempts.
    sent_at: Option<Instant>,
    /// The last time at which a server is believed to have had the request in its queue.
    taken_until: Option<Instant>,
}

impl Outage {
    pub(crate) const fn sent(&mut self, now: Instant) {
        self.sent_at = Some(now);
    }

    /// Records that the request was refused or lost. Servers don't confirm queueing a request, so
    /// we assume that it was queued if it went unanswered for `TAKEN_AFTER`.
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
