//! The only file of the command line that reads clocks.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// A shorter jump of the wall clock is not named as the cause of anything.
const JUMP_MIN: Duration = Duration::from_millis(500);

#[expect(clippy::disallowed_methods, reason = "this is clock.rs")]
pub(crate) fn now() -> Instant {
    Instant::now()
}

/// Returns the time since the Unix epoch, or zero if the clock is before it.
#[expect(clippy::disallowed_methods, reason = "this is clock.rs")]
pub(crate) fn unix_now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Notices when the wall clock jumps ahead. The client takes that time off the lease, because a
/// suspension of the machine looks the same.
pub(crate) struct Jumps {
    /// Just before the wall clock was last read.
    looked_at: Instant,
    wall: Duration,
    /// When the last jump was seen, and its length.
    last: Option<(Instant, Duration)>,
}

impl Jumps {
    pub(crate) fn new() -> Self {
        Self { looked_at: now(), wall: unix_now(), last: None }
    }

    pub(crate) fn look(&mut self) {
        // In this order, a delay between the reads is not taken for a jump.
        let before = now();
        let wall = unix_now();
        let after = now();
        let jump = wall.saturating_sub(self.wall).saturating_sub(after - self.looked_at);
        self.looked_at = before;
        self.wall = wall;
        if jump >= JUMP_MIN {
            self.last = Some((after, jump));
        }
    }

    /// Returns the length of the last jump, if it was at most so long ago.
    pub(crate) fn within(&mut self, time: Duration) -> Option<Duration> {
        self.look();
        self.last.filter(|(at, _)| now() - *at <= time).map(|(_, jump)| jump)
    }
}
