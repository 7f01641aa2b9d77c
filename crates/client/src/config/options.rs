//! The options of an acquire.

use crate::error::Error;
use crate::limits::{HOLD_MAX_LONGEST, WAIT_MAX_LONGEST};
use std::time::Duration;
use ticketing_wire_codec::limits::{LEASE_SECONDS_MAX, LEASE_SECONDS_MIN, WAIT_SECONDS_MAX};

/// Wait, lease and work budget of one acquire.
///
/// Ask for a lease that is 3 s longer than the work needs, because time in the queue can use up
/// about 2 s of it.
///
/// ```
/// use std::time::Duration;
/// use ticketing_client::AcquireOptions;
///
/// let options = AcquireOptions::new()
///     .wait(Duration::from_secs(10))
///     .lease(Duration::from_secs(60))
///     .budget(Duration::from_secs(20));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquireOptions {
    wait: Duration,
    wait_max: Option<Duration>,
    lease: Duration,
    budget: Duration,
    hold_max: Option<Duration>,
}

/// The validated options of an acquire.
#[derive(Clone, Copy)]
pub(crate) struct Terms {
    /// The total wait, which a long wait may spread over several requests.
    pub(crate) wait_seconds: u32,
    pub(crate) wait_kind: WaitKind,
    pub(crate) lease_seconds: u8,
    pub(crate) budget: Duration,
    pub(crate) hold_max: Option<Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitKind {
    /// The wait is 0, so the request never waits in the server's queue.
    Immediate,
    Plain,
    /// The request is resent each time it times out, until `wait_max`.
    /// See "Long waits" in `clients/BEHAVIOUR.md`.
    Long,
}

impl AcquireOptions {
    /// Returns the defaults: a wait of 30 s, a lease of 60 s and no work budget.
    pub const fn new() -> Self {
        Self {
            wait: Duration::from_secs(30),
            wait_max: None,
            lease: Duration::from_secs(60),
            budget: Duration::ZERO,
            hold_max: None,
        }
    }

    /// Longest time in the queue: 0 to 255 s, rounded up to whole seconds. 0 is one immediate try.
    /// For a longer time, use [`wait_max`](Self::wait_max).
    #[must_use]
    pub const fn wait(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// Makes the acquire a *long wait*: it keeps its place in the queue for up to `wait_max`, which
    /// is 0 to 7 days, rounded up to whole seconds. This replaces [`wait`](Self::wait).
    ///
    /// A long wait outlasts an outage, but ends within seconds if the client token is refused. The
    /// lease and [`hold_max`](Self::hold_max) count from the grant. If no server queues the request
    /// for about 10 s, the broker warns through the `log` crate, at most once a minute.
    #[must_use]
    pub const fn wait_max(mut self, wait_max: Duration) -> Self {
        self.wait_max = Some(wait_max);
        self
    }

    /// Time after which the lock ends automatically: 1 to 250 s, whole seconds only. Choose 3 s
    /// more than the work needs.
    #[must_use]
    pub const fn lease(mut self, lease: Duration) -> Self {
        self.lease = lease;
        self
    }

    /// Minimum time that the work needs, which must be shorter than the lease. A lock granted with
    /// less time left is released and reported as [`Error::InsufficientLease`].
    #[must_use]
    pub const fn budget(mut self, budget: Duration) -> Self {
        self.budget = budget;
        self
    }

    /// Makes the lock a *long hold*: the broker renews the lease in the background until the lock
    /// is released or `hold_max` has passed. `hold_max` must be whole seconds, at least as long as
    /// the lease, and at most 30 days.
    ///
    /// The server must allow it with `TICKETING_LONG_HOLDS`; otherwise the acquire fails with
    /// [`Error::HoldRefused`]. The hold survives an outage of up to two thirds of the lease, less
    /// about 5 s. [`Ticket::lease_end`](crate::Ticket::lease_end) tells when it ends.
    #[must_use]
    pub const fn hold_max(mut self, hold_max: Duration) -> Self {
        self.hold_max = Some(hold_max);
        self
    }

    pub(crate) fn check(&self) -> Result<Terms, Error> {
        let (wait_seconds, wait_kind) = self.check_wait()?;

        let lease_seconds = u8::try_from(self.lease.as_secs()).unwrap_or(u8::MAX);
        if self.lease.subsec_nanos() != 0
            || !(LEASE_SECONDS_MIN..=LEASE_SECONDS_MAX).contains(&lease_seconds)
        {
            let remedy = if self.lease > Duration::from_secs(LEASE_SECONDS_MAX.into()) {
                "; for longer work, ask for a long hold with hold_max"
            } else {
                ""
            };
            return Err(Error::invalid(format!(
                "lease {:?}: must be {LEASE_SECONDS_MIN} to {LEASE_SECONDS_MAX} whole \
                 seconds{remedy}",
                self.lease
            )));
        }

        if self.budget >= self.lease {
            return Err(Error::invalid(format!(
                "work budget {:?}: must be less than the lease of {:?}",
                self.budget, self.lease
            )));
        }

        if let Some(hold_max) = self.hold_max
            && (hold_max.subsec_nanos() != 0
                || !(self.lease..=HOLD_MAX_LONGEST).contains(&hold_max))
        {
            return Err(Error::invalid(format!(
                "hold_max {hold_max:?}: must be a whole number of seconds between the lease ({:?}) \
                 and 30 days",
                self.lease
            )));
        }

        let Self { budget, hold_max, .. } = *self;
        Ok(Terms { wait_seconds, wait_kind, lease_seconds, budget, hold_max })
    }

    /// Returns the whole wait in seconds, and its kind.
    fn check_wait(&self) -> Result<(u32, WaitKind), Error> {
        if self.wait > Duration::from_secs(WAIT_SECONDS_MAX.into()) {
            return Err(Error::invalid(format!(
                "wait {:?}: must be between 0 and {WAIT_SECONDS_MAX} s; for a longer wait, use \
                 wait_max",
                self.wait
            )));
        }
        let (wait, kind) =
            self.wait_max.map_or((self.wait, WaitKind::Plain), |wait| (wait, WaitKind::Long));
        if wait > WAIT_MAX_LONGEST {
            return Err(Error::invalid(format!("wait_max {wait:?}: must be at most 7 days")));
        }
        let seconds = wait.as_secs() as u32 + u32::from(wait.subsec_nanos() != 0);
        Ok((seconds, if seconds == 0 { WaitKind::Immediate } else { kind }))
    }
}

impl Default for AcquireOptions {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn millis(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn waits_are_rounded_up_and_never_clamped() {
        let sent = |wait| AcquireOptions::new().wait(wait).check().map(|terms| terms.wait_seconds);
        for (wait, seconds) in
            [(0, 0), (1, 1), (1000, 1), (1001, 2), (254_001, 255), (255_000, 255)]
        {
            assert_eq!(sent(millis(wait)), Ok(seconds));
        }
        assert_eq!(sent(Duration::from_nanos(1)), Ok(1));
        assert!(sent(millis(255_001)).is_err());
        assert!(sent(Duration::MAX).is_err());
    }

    #[test]
    fn wait_max_replaces_a_valid_wait_for_up_to_7_days() {
        let check = |wait, max| AcquireOptions::new().wait(millis(wait)).wait_max(max).check_wait();
        assert_eq!(check(5000, millis(0)), Ok((0, WaitKind::Immediate)));
        assert_eq!(check(5000, millis(1)), Ok((1, WaitKind::Long)));
        assert_eq!(check(0, millis(604_800_000)), Ok((604_800, WaitKind::Long)));
        for (wait, max) in [(0, millis(604_800_001)), (0, Duration::MAX), (255_001, millis(1))] {
            assert!(check(wait, max).expect_err("too long").to_string().contains("wait_max"));
        }
    }

    #[test]
    fn leases_are_whole_seconds_within_bounds() {
        let check = |lease| AcquireOptions::new().lease(lease).check().map(|t| t.lease_seconds);
        assert_eq!(check(millis(1000)), Ok(1));
        assert_eq!(check(millis(250_000)), Ok(250));
        for lease in [millis(0), millis(999), millis(1500), millis(251_000), Duration::MAX] {
            assert!(check(lease).is_err(), "{lease:?}");
        }
    }

    #[test]
    fn a_hold_is_whole_seconds_from_the_lease_to_30_days() {
        let check = |hold| AcquireOptions::new().lease(millis(5000)).hold_max(hold).check();
        assert!(check(millis(5000)).is_ok() && check(millis(2_592_000_000)).is_ok());
        for hold in [millis(0), millis(4000), millis(5500), millis(2_592_001_000), Duration::MAX] {
            assert!(check(hold).is_err(), "{hold:?}");
        }
    }

    #[test]
    fn budgets_stay_below_the_lease() {
        let check = |budget| AcquireOptions::new().lease(millis(1000)).budget(budget).check();
        assert!(check(millis(999)).is_ok());
        assert!(check(millis(1000)).is_err());
    }
}
