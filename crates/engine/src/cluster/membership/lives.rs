//! The epochs of an identity. Each one begins with a bootstrap and without locks. Clients may still
//! rely on locks of the last one, so it grants nothing until the longest possible lease is over.
//!
//! That time is itself a lock in the replicated table, on a key that no client can name. So it ends
//! like every lease, and every node knows of it, whichever leads and whenever it has joined.

use crate::cluster::log::versions::VERSION_DURABLE;
use crate::cluster::node::replicated::{Exit, Replicated};
use crate::limits::{LIFE_OVER_TIME_MIN, LIFE_TOKEN_COUNT_MAX};
use crate::peer::message::MemberReport;
use std::fmt;
use std::time::Duration;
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
}

impl fmt::Display for OldLeases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the leases from before a crash, {:.0} s", self.time_left.as_secs_f64())
    }
}

impl Replicated {
    /// Proposes the first operations of an epoch.
    pub(crate) fn begin_life(&mut self) {
        if self.replica.table.token_last() > 0 {
            return;
        }
        let floor = self.beginning.token_floor.max(TOKEN_MIN);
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
        Some(OldLeases { time_left: now.until(end) })
    }

    /// Raises the tokens to the clock, once in each term. So a cluster that is restored from a
    /// backup repeats none. Nodes of version 4 would begin a further epoch below them.
    pub(crate) fn lift_tokens(&mut self, now: Instant) {
        let Some(leadership) = &mut self.leadership else { return };
        if self.replica.version >= VERSION_DURABLE
            && !std::mem::replace(&mut leadership.has_lifted_tokens, true)
        {
            let floor = self.settings.bootstrap.clock_floor(now);
            self.enqueue(Command::RaiseTokenFloor { floor });
        }
    }

    /// The newest token that this member knows.
    pub(crate) fn token_floor(&self) -> u64 {
        self.beginning.token_floor.max(self.replica.table.token_last())
    }

    /// Ends this process if the crashed nodes of an earlier version wait for it, so that all can
    /// begin again together. From version 5 on, no member gives up its log by itself.
    pub(crate) fn give_up_if_over(&mut self, now: Instant) {
        // A leader needs a second to notice that it is alone. That time counts too.
        let is_over = self.replica.version < VERSION_DURABLE && self.bootstrap.is_outnumbered(now);
        if self.log.is_none() || !is_over {
            self.over_since = None;
        } else if self.over_since.get_or_insert(now).until(now) >= LIFE_OVER_TIME_MIN
            && self.leader_slot.is_none()
        {
            self.end(Exit::Over, now);
        }
    }

    /// Ends this process if a member of another group shows that its own has no future. That is so
    /// if the other epoch is a later one, or as old and has the only leader.
    pub(crate) fn compare_epochs(&mut self, other: &MemberReport, now: Instant) {
        // Floors of one epoch differ by the time between admissions, and by the errors of clocks.
        let is_later = |one: u64, other: u64| one.saturating_sub(other) > LIFE_TOKEN_COUNT_MAX / 2;
        let own = self.beginning.token_floor;
        let has_only_leader = other.leader_slot.is_some() && self.leader_slot.is_none();
        if is_later(other.token_floor, own) || has_only_leader && !is_later(own, other.token_floor)
        {
            self.end(Exit::Removed, now);
        }
    }
}
