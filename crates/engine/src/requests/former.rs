//! Deprecated aliases for methods that have been renamed since the first release.

use super::locks::Locks;
use super::{Engine, Outgoing};
use ticketing_lock_core::Instant;

#[expect(private_bounds, reason = "as for the other methods")]
impl<L: Locks> Engine<L> {
    /// The same as [`Self::handle_timeouts`].
    #[deprecated(note = "use `handle_timeouts`")]
    pub fn advance(&mut self, now: Instant) {
        self.handle_timeouts(now);
    }

    /// The same as [`Self::restart_deadlines`].
    #[deprecated(note = "use `restart_deadlines`")]
    pub fn stood_still(&mut self, now: Instant) {
        self.restart_deadlines(now);
    }

    /// The same as [`Self::drain_woken`].
    #[deprecated(note = "use `drain_woken`")]
    pub fn drain_called(&mut self) -> std::vec::Drain<'_, u32> {
        self.drain_woken()
    }
}

impl Outgoing {
    /// The same as [`Self::mark_written`].
    #[deprecated(note = "use `mark_written`")]
    pub fn advance(&mut self, size: usize) {
        self.mark_written(size);
    }
}
