//! The lives of an identity. Each one begins with a bootstrap and without locks. If the last one
//! ended in a crash, its clients may still rely on locks. So the next one grants nothing until the
//! longest possible lease is over.
//!
//! That time is itself a lock in the replicated table, on a key that no client can name. So it ends
//! like every lease, and every node knows of it, whichever leads and whenever it has joined.

use crate::cluster::node::replicated::{Exit, Replicated};
use crate::limits::LIFE_OVER_TIME_MIN;
use std::fmt;
use std::time::Duration;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_lock_core::{Command, Instant, KeyState, Owner, SessionId};
use ticketing_wire_codec::limits::TOKEN_MIN;

/// Keys of clients contain no space.
pub(crate) const OLD_LEASES_KEY: &[u8] = b"leases of the last life";
/// No client gets this far with its request ids.
pub(crate) const OLD_LEASES_OWNER: Owner =
    Owner { session: SessionId::from_u64(0), request_id: u64::MAX };

/// Whether a key belongs to clients. Operators are shown no other.
pub fn is_of_clients(state: &KeyState<'_>) -> bool {
    state.key != OLD_LEASES_KEY
}

/// The wait for the leases of the last life.
#[derive(Clone, Copy, Debug)]
pub struct OldLeases {
    time_left: Duration,
    /// Whether it is that for the longest possible lease.
    is_longest: bool,
}

impl fmt::Display for OldLeases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the leases from before a crash, {:.0} s", self.time_left.as_secs_f64())?;
        if self.is_longest {
            write!(
                f,
                "; it takes so long because a state directory was out of date, or because leases \
                 of {LEASE_SECONDS_MAX} s were in use"
            )?;
        }
        Ok(())
    }
}

impl Replicated {
    /// Proposes the first operations of a life. Only they raise the tokens, because the state
    /// directories have recorded that floor.
    pub(crate) fn begin_life(&mut self, now: Instant) {
        if self.replica.table.token_last() > 0 {
            return;
        }
        let clock_floor = self.settings.bootstrap.clock_floor(now);
        let token_floor = Some(self.beginning.token_floor).filter(|floor| *floor > 0);
        let floor = token_floor.unwrap_or(clock_floor).max(TOKEN_MIN);
        self.enqueue(Command::RaiseTokenFloor { floor });
        let lease_seconds = self.beginning.old_lease_seconds;
        if lease_seconds > 0 {
            let (owner, keys): (_, &[&[u8]]) = (OLD_LEASES_OWNER, &[OLD_LEASES_KEY]);
            self.enqueue(Command::Acquire { owner, wait_seconds: 0, lease_seconds, keys });
        }
    }

    /// The leases of the last life. `None` if they are over.
    pub(crate) fn old_leases(&self, now: Instant) -> Option<OldLeases> {
        // There is no other lock yet.
        let table = &self.replica.table;
        let end = table.next_deadline().filter(|_| self.replica.has_old_leases)?;
        let is_longest = table.longest_lease() == LEASE_SECONDS_MAX;
        Some(OldLeases { time_left: now.until(end), is_longest })
    }

    /// The floor for tokens of all further lives, which a member records before it takes part.
    pub(crate) fn token_floor(&self, now: Instant) -> u64 {
        let known = self.beginning.token_floor.max(self.replica.table.token_last());
        if known > 0 { known } else { self.settings.bootstrap.clock_floor(now) }
    }

    /// Ends this process if its cluster has lost its locks for ever, so that all nodes can begin
    /// again together.
    pub(crate) fn give_up_if_over(&mut self, now: Instant) {
        // A leader needs a second to notice that it is alone. That time counts too.
        let is_over = self.bootstrap.is_life_over(now) || self.is_stranded(now);
        if self.log.is_none() || !is_over {
            self.over_since = None;
        } else if self.over_since.get_or_insert(now).until(now) >= LIFE_OVER_TIME_MIN
            && self.leader_slot.is_none()
        {
            self.exit.get_or_insert(Exit::Over);
        }
    }
}
