//! A rate limit for log lines that a peer or a recurring failure can trigger without end.

use crate::limits::WARNING_PAUSE;
use std::sync::atomic::{AtomicU64, Ordering};
use ticketing_lock_core::Instant;

/// Allows `BURST_COUNT` warnings at once, and regains one per [`WARNING_PAUSE`]. Holds the time in
/// nanoseconds at which it will have regained them all.
#[derive(Debug, Default)]
pub(crate) struct WarningLimit<const BURST_COUNT: u32 = 1>(AtomicU64);

impl<const BURST_COUNT: u32> WarningLimit<BURST_COUNT> {
    /// Whether a warning may be logged now. If so, it counts as logged.
    pub(crate) fn allows(&self, now: Instant) -> bool {
        let old = self.0.load(Ordering::Relaxed);
        let new = Instant::from_nanos(old).max(now).after(WARNING_PAUSE).as_nanos();
        let is_due = new <= now.after(WARNING_PAUSE * BURST_COUNT).as_nanos();
        is_due && self.0.compare_exchange(old, new, Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_allowed_again_after_the_pause() {
        let at = |nanoseconds: u128| Instant::from_nanos(nanoseconds as u64);
        let (limit, pause) = (WarningLimit::<1>::default(), WARNING_PAUSE.as_nanos());
        assert!(limit.allows(at(0)));
        assert!(!limit.allows(at(2)) && !limit.allows(at(pause - 1)));
        assert!(limit.allows(at(pause + 1)));
        assert!(!limit.allows(at(2 * pause)));
    }
}
