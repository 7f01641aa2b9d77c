//! Counts the acquires that were answered `Busy`.

use std::fmt;
use ticketing_lock_core::{RefusedReason, SessionId};

/// A limit at which acquires are answered `Busy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BusyLimit {
    /// Keys held or waited for.
    Keys,
    /// The memory that locks may take.
    Memory,
    /// Unanswered acquires of one connection, or of all together.
    Requests,
    /// Requests that wait for one key.
    Waiters,
}

/// The number of acquires that were answered `Busy`, for each [`BusyLimit`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BusyCounts([BusyCount; BusyLimit::ALL.len()]);

/// How often a limit was hit, and which session hit it last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BusyCount {
    /// Acquires that were answered `Busy`.
    pub count: u64,
    /// The session that was most recently answered `Busy`.
    pub last: Option<SessionId>,
}

impl BusyLimit {
    /// All limits.
    pub const ALL: [Self; 4] = [Self::Keys, Self::Memory, Self::Requests, Self::Waiters];

    /// The limit that made the lock table refuse a request. `None` if the request was malformed.
    pub const fn of(reason: RefusedReason) -> Option<Self> {
        match reason {
            RefusedReason::Capacity => Some(Self::Keys),
            RefusedReason::Malformed => None,
            RefusedReason::Memory => Some(Self::Memory),
            RefusedReason::Waiters => Some(Self::Waiters),
        }
    }
}

/// Tells the operator which limit was reached, and what to do about it.
impl fmt::Display for BusyLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Keys => {
                "the number of keys in use has reached TICKETING_MAX_KEYS; raise it, or look for \
                 clients that are not releasing their locks"
            }
            Self::Memory => {
                "the memory for locks is used up; raise the server's memory limit (the log shows \
                 which one applies), or look for clients that are not releasing their locks"
            }
            Self::Requests => {
                "a connection has reached its limit of unanswered requests; raise \
                 TICKETING_MAX_IN_FLIGHT, or have the client open more connections"
            }
            Self::Waiters => {
                "too many requests are waiting for one key; raise TICKETING_MAX_WAITERS_PER_KEY, \
                 or spread the work over more keys"
            }
        })
    }
}

impl BusyCounts {
    pub(crate) fn record(&mut self, limit: BusyLimit, session: SessionId) {
        let BusyCount { count, last } = &mut self.0[limit as usize];
        *count += 1;
        *last = Some(session);
    }

    /// The count for all limits together.
    pub fn total(&self) -> u64 {
        self.0.iter().map(|of_limit| of_limit.count).sum()
    }

    /// The count for a limit.
    pub fn get(&self, limit: BusyLimit) -> BusyCount {
        self.0[limit as usize]
    }
}
