//! When a table gives back its memory, and how far it has come.

use core::time::Duration;

use crate::time::Instant;

/// Half of the table's memory must have been unused for so long, unless memory is short. So a load
/// that comes in waves keeps its memory.
const SPARSE_TIME_MIN: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shrinking {
    /// It uses its memory.
    No,
    /// Much of its memory has been unused since then.
    Sparse(Instant),
    Nodes,
    /// The keys of this size class.
    Keys(usize),
    Buckets,
}

impl Shrinking {
    /// Returns the state after a look at the table. Shrinking that has begun goes on.
    pub(crate) fn review(self, is_sparse: bool, is_short: bool, now: Instant) -> Self {
        let since = match self {
            Self::No => now,
            Self::Sparse(since) => since,
            Self::Nodes | Self::Keys(_) | Self::Buckets => return self,
        };
        match (is_sparse, is_short || since.until(now) >= SPARSE_TIME_MIN) {
            (false, _) => Self::No,
            (true, false) => Self::Sparse(since),
            (true, true) => Self::Nodes,
        }
    }
}
