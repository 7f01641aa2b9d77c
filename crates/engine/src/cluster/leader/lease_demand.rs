//! Compatibility with nodes of protocol version 4, which record lease lengths on disk instead of a
//! log. See "Beside nodes of version 4" in the cluster protocol.
//!
//! After a crash, such nodes bootstrap a new epoch, and wait for the longest lease that a majority
//! of their directories has recorded. A newer leader therefore *demands* that they record the
//! longest possible lease, and serves clients only once a majority has confirmed this. A node with
//! a durable log never offers such a record, so it can confirm every demand at once.

use crate::peer::ids::GroupId;
use crate::peer::message::LeaseLimit;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_raft_log::Membership;

/// A bit set of the peers' slots that have confirmed recording the longest possible lease.
#[derive(Debug, Default)]
pub(crate) struct LeaseDemand {
    confirmed_slots: u8,
}

impl LeaseDemand {
    /// Builds the demand to record the longest possible lease. With `joined` set to 0, nodes of
    /// protocol version 4 never take it as permission to record a shorter lease.
    pub(crate) const fn of_term(term: u64) -> LeaseLimit {
        LeaseLimit { term, number: 1, seconds: LEASE_SECONDS_MAX, joined: 0 }
    }

    pub(crate) fn confirm(&mut self, slot: u8, confirmation: LeaseLimit, term: u64) {
        if confirmation.term == term && confirmation.seconds == LEASE_SECONDS_MAX {
            self.confirmed_slots |= 1 << slot;
        }
    }

    /// Whether a majority, counting this leader, has confirmed the demand.
    pub(crate) const fn is_confirmed(&self, slot_count: u8) -> bool {
        self.confirmed_slots.count_ones() >= slot_count as u32 / 2
    }
}

/// Builds the confirmation of a lease demand. Its `joined` field changes whenever a process joins.
/// A leader of protocol version 4 only completes an admission once a majority has confirmed the new
/// value.
pub(crate) fn confirmation(demand: LeaseLimit, group: GroupId, members: &Membership) -> LeaseLimit {
    let count: u64 = members.generations.iter().map(|generation| u64::from(*generation)).sum();
    LeaseLimit { joined: group.0.wrapping_add(count), ..demand }
}
