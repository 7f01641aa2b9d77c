//! A rate limit for log lines that a peer or a recurring failure can trigger without end.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use ticketing_lock_core::Instant;

/// Allows `BURST_COUNT` warnings at once, and regains one per pause. Holds the time in nanoseconds
/// at which it will have regained them all.
#[derive(Debug, Default)]
pub(crate) struct WarningLimit<const BURST_COUNT: u32 = 1>(AtomicU64);

impl<const BURST_COUNT: u32> WarningLimit<BURST_COUNT> {
    /// Whether a warning may be logged now. If so, it counts as logged. All calls for one limit
    /// must pass the same `pause`.
    pub(crate) fn allows(&self, now: Instant, pause: Duration) -> bool {
        let old = self.0.load(Ordering::Relaxed);
        let new = Instant::from_nanos(old).max(now).after(pause).as_nanos();
        let is_due = new <= now.after(pause * BURST_COUNT).as_nanos();
        is_due && self.0.compare_exchange(old, new, Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::WARNING_PAUSE;

    #[test]
    fn a_warning_is_allowed_again_after_the_pause() {
        let at = |nanoseconds: u128| Instant::from_nanos(nanoseconds as u64);
        let (limit, pause) = (WarningLimit::<1>::default(), WARNING_PAUSE.as_nanos());
        let allows = |now| limit.allows(now, WARNING_PAUSE);
        assert!(allows(at(0)));
        assert!(!allows(at(2)) && !allows(at(pause - 1)));
        assert!(allows(at(pause + 1)));
        assert!(!allows(at(2 * pause)));
    }
}
