//! Reads the standard library's clocks, which no other module may do, and detects wall clock jumps.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Wall clock jumps shorter than this are not reported as the reason why a lease ended.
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

/// Detects forward jumps of the wall clock. The client deducts such a jump from the lease, because
/// it can't be distinguished from the machine having been suspended.
pub(crate) struct Jumps {
    /// The monotonic time just before `wall` was read.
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
        // Read the monotonic clock on both sides of the wall clock, so that a delay between the
        // reads can't be mistaken for a jump.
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

    /// Returns the length of the latest jump, if it was seen no more than `time` ago.
    pub(crate) fn within(&mut self, time: Duration) -> Option<Duration> {
        self.look();
        self.last.filter(|(at, _)| now() - *at <= time).map(|(_, jump)| jump)
    }
}
