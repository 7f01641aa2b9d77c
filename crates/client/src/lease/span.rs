//! A time span that keeps elapsing while the machine is suspended.
//! See "Suspension" under "Lease" in `clients/BEHAVIOUR.md`.

use crate::limits::SUSPENSION_MIN;
use crate::time::clock::{Instant, Moment};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

pub(crate) struct Span {
    begin: Moment,
    length: Duration,
    /// The furthest that the monotonic clock has been seen to fall behind the wall clock since
    /// `begin`. Stays 0 until that exceeds `SUSPENSION_MIN`.
    missed_nanoseconds: AtomicU64,
}

impl Span {
    pub(crate) const fn new(begin: Moment, length: Duration) -> Self {
        Self { begin, length, missed_nanoseconds: AtomicU64::new(0) }
    }

    /// Returns the end of the span on the monotonic clock. It moves earlier after the machine has
    /// been suspended, and never moves later.
    pub(crate) fn end(&self) -> Instant {
        let missed = self.begin.missed();
        if missed > SUSPENSION_MIN {
            let nanoseconds = u64::try_from(missed.as_nanos()).unwrap_or(u64::MAX);
            self.missed_nanoseconds.fetch_max(nanoseconds, Ordering::Relaxed);
        }
        let missed = Duration::from_nanos(self.missed_nanoseconds.load(Ordering::Relaxed));
        (self.begin.at + self.length).checked_sub(missed).unwrap_or(self.begin.at)
    }
}

impl Clone for Span {
    fn clone(&self) -> Self {
        let missed_nanoseconds = self.missed_nanoseconds.load(Ordering::Relaxed).into();
        Self { missed_nanoseconds, ..*self }
    }
}
