//! The reasons for a leader's automatic step-downs, for log messages and metrics.

use std::fmt;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Followers are redirecting clients, but none of those clients reaches the leader.
    Unreachable,
    /// A follower would commit clearly faster. `sync` and `round_trip` are this leader's times, and
    /// `better` is the sum of both on the fastest eligible follower.
    Slow { sync: Duration, round_trip: Duration, better: Duration },
}

/// Counts the automatic step-downs that this process has started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StepDowns {
    pub unreachable_count: u64,
    pub slow_count: u64,
}

impl StepDowns {
    pub(crate) const fn add(&mut self, reason: Reason) {
        match reason {
            Reason::Unreachable => self.unreachable_count += 1,
            Reason::Slow { .. } => self.slow_count += 1,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Unreachable => f.write_str(
                "clients can reach other nodes but not this one; check its firewall, its \
                 certificate, its address in the clients' URL, and that it accepts their token",
            ),
            Self::Slow { sync, round_trip, better } => write!(
                f,
                "{}: a commit takes at least {} ms here, and {} ms on another node",
                if sync > round_trip {
                    "its disk is slow"
                } else {
                    "its network latency to the other nodes is high"
                },
                (sync + round_trip).as_millis(),
                better.as_millis().max(1),
            ),
        }
    }
}
