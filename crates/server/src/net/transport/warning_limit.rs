//! A rate limit for warnings that remote peers can trigger at will.

use crate::limits::WARNING_PAUSE;
use std::sync::atomic::{AtomicU64, Ordering};
use ticketing_lock_core::Instant;

/// Allows one warning per [`WARNING_PAUSE`]. Holds the time of the last one in nanoseconds, 0 if
/// there was none.
#[derive(Debug, Default)]
pub(crate) struct WarningLimit(AtomicU64);

impl WarningLimit {
    /// Whether a warning may be logged now. If so, it counts as logged.
    pub(crate) fn allows(&self, now: Instant) -> bool {
        let last = self.0.load(Ordering::Relaxed);
        let is_due = last == 0 || Instant::from_nanos(last).until(now) >= WARNING_PAUSE;
        let now = now.as_nanos().max(1);
        is_due && self.0.compare_exchange(last, now, Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_allowed_again_after_the_pause() {
        let at = |nanoseconds: u128| Instant::from_nanos(nanoseconds as u64);
        let (limit, pause) = (WarningLimit::default(), WARNING_PAUSE.as_nanos());
        assert!(limit.allows(at(0)));
        assert!(!limit.allows(at(2)) && !limit.allows(at(pause)));
        assert!(limit.allows(at(pause + 1)));
        assert!(!limit.allows(at(2 * pause)));
    }
}
