//! The wait for the leases of an identity's last epoch.
//!
//! That time is itself a lock in the replicated table, on a key that no client can name. So it ends
//! like every lease, and every node knows of it, whichever leads and whenever it has joined.

use std::fmt;
use std::time::Duration;
use ticketing_lock_core::{Instant, KeyState, LockTable, Owner, SessionId};

/// Keys of clients contain no space.
pub(crate) const OLD_LEASES_KEY: &[u8] = b"leases of the last life";
/// No client gets this far with its request ids.
pub(crate) const OLD_LEASES_OWNER: Owner =
    Owner { session: SessionId::from_u64(0), request_id: u64::MAX };

/// Whether a key belongs to clients. Operators are shown no other.
pub fn is_of_clients(state: &KeyState<'_>) -> bool {
    state.key != OLD_LEASES_KEY
}

/// How long the wait still takes.
#[derive(Clone, Copy, Debug)]
pub struct OldLeases(Duration);

impl OldLeases {
    /// For a table that has this lock. It has no other yet.
    pub(crate) fn of(table: &LockTable, now: Instant) -> Option<Self> {
        table.next_deadline().map(|end| Self(now.until(end)))
    }
}

impl fmt::Display for OldLeases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the leases from before a crash, {:.0} s", self.0.as_secs_f64())
    }
}
