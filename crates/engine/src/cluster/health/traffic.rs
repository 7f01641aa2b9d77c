//! Tracks recent client activity on this node, using the sessions' counters.

use crate::limits::BUSY_INPUT_SIZE_BYTES;
use crate::requests::sessions::Sessions;
use crate::requests::statistics::counters::Unavailable;

#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    input_size_bytes: u64,
    unserved: Unavailable,
}

#[derive(Debug, Default)]
pub(crate) struct Traffic {
    latest: Counts,
    reported: Counts,
    connection_count: u32,
    is_busy: bool,
}

impl Traffic {
    /// Returns whether a client has connected or sent anything since the last call. An open
    /// connection alone proves nothing, because it may have been dropped silently.
    pub(crate) fn observe(&mut self, sessions: &Sessions) -> bool {
        let Sessions { input_size_bytes, unavailable, .. } = *sessions;
        let is_reached = input_size_bytes > self.latest.input_size_bytes;
        self.latest = Counts { input_size_bytes, unserved: unavailable };
        self.connection_count = sessions.open_count() as u32;
        is_reached
    }

    /// Ends a reporting period. Returns how many requests were redirected or refused as unavailable
    /// during that period.
    pub(crate) fn end_period(&mut self) -> Unavailable {
        let before = std::mem::replace(&mut self.reported, self.latest);
        let size_bytes = self.latest.input_size_bytes - before.input_size_bytes;
        self.is_busy = size_bytes > BUSY_INPUT_SIZE_BYTES;
        let latest = self.latest.unserved;
        let before = before.unserved;
        Unavailable {
            acquires: latest.acquires - before.acquires,
            releases: latest.releases - before.releases,
            renewals: latest.renewals - before.renewals,
        }
    }

    pub(crate) const fn connection_count(&self) -> u32 {
        self.connection_count
    }

    pub(crate) const fn is_busy(&self) -> bool {
        self.is_busy
    }
}
