//! Time, as a number that the caller passes in.

use crate::limits::LEASE_MARGIN_DIVISOR;
use core::time::Duration;

pub(crate) const SECOND_NANOSECONDS: u64 = 1_000_000_000;

/// Returns how long a lease lasts on the server: its nominal length plus a margin for clock drift.
pub const fn lease_time(lease_seconds: u8) -> Duration {
    Duration::from_nanos(lease_nanoseconds(lease_seconds))
}

pub(crate) const fn lease_nanoseconds(lease_seconds: u8) -> u64 {
    lease_seconds as u64 * (SECOND_NANOSECONDS + SECOND_NANOSECONDS / LEASE_MARGIN_DIVISOR)
}

/// Nanoseconds on the caller's monotonic clock, since an origin that the caller chooses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(u64);

impl Instant {
    /// Creates an instant `nanoseconds` after the origin.
    pub const fn from_nanos(nanoseconds: u64) -> Self {
        Self(nanoseconds)
    }

    /// Returns the nanoseconds since the origin.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// Returns the instant `seconds` later, saturating 584 years after the origin.
    pub const fn after_seconds(self, seconds: u8) -> Self {
        Self(self.0.saturating_add(seconds as u64 * SECOND_NANOSECONDS))
    }

    /// Returns the end of a lease that begins at this instant.
    pub(crate) const fn after_lease(self, lease_seconds: u8) -> Self {
        Self(self.0.saturating_add(lease_nanoseconds(lease_seconds)))
    }

    /// Returns the instant `duration` later, saturating 584 years after the origin. `duration`
    /// itself must fit into 64 bits of nanoseconds (584 years): a longer one wraps around.
    pub const fn after(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration.as_nanos() as u64))
    }

    /// Returns the time until `later`, or zero if it has passed.
    pub const fn until(self, later: Self) -> Duration {
        Duration::from_nanos(later.0.saturating_sub(self.0))
    }
}
