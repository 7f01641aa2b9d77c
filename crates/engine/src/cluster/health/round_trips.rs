//! Tracks the round-trip time to a peer, which affects election timeouts and the choice of leader.

use std::time::Duration;

/// How many recent measurements are kept per peer. The shortest one is used, so that a busy or
/// paused process doesn't seem further away than it is.
pub(super) const MEASUREMENT_COUNT: usize = 8;

/// The latest measurements of one slot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RoundTrips {
    latest: [Option<Duration>; MEASUREMENT_COUNT],
    next: usize,
    best: Option<Duration>,
}

impl RoundTrips {
    pub(crate) fn add(&mut self, measured: Duration) {
        self.latest[self.next] = Some(measured);
        self.next = (self.next + 1) % MEASUREMENT_COUNT;
        self.best = Some(self.best.map_or(measured, |best| best.min(measured)));
    }

    /// Forgets the best time, because a new link may take a different route. The recent times stay,
    /// since the election that follows a broken link needs them.
    pub(super) const fn for_new_link(self) -> Self {
        Self { best: None, ..self }
    }

    /// The shortest time since the link was opened.
    pub(super) const fn best(&self) -> Option<Duration> {
        self.best
    }

    pub(super) fn recent(&self) -> Option<Duration> {
        self.latest.iter().flatten().min().copied()
    }
}
