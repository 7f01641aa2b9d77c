//! What nodes of protocol version 4 need to know about leases. Cluster protocol, "Versions".
//!
//! After a crash they bootstrap a further epoch, and wait for the longest lease that a majority of
//! their directories has recorded. So a leader among them demands the longest possible one, and
//! serves once a majority has confirmed that. A node with a log offers no such record, so it can
//! confirm every demand at once.

use crate::peer::message::LeaseLimit;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_raft_log::Membership;

/// The other slots that have confirmed this leader's demand, one bit for each.
#[derive(Debug, Default)]
pub(crate) struct LeaseDemand {
    confirmed_slots: u8,
}

impl LeaseDemand {
    /// It names no processes, so no directory may ever record less because of it.
    pub(crate) const fn of_term(term: u64) -> LeaseLimit {
        LeaseLimit { term, number: 1, seconds: LEASE_SECONDS_MAX, joined: 0 }
    }

    pub(crate) fn confirm(&mut self, slot: u8, confirmation: LeaseLimit, term: u64) {
        if confirmation.term == term && confirmation.seconds == LEASE_SECONDS_MAX {
            self.confirmed_slots |= 1 << slot;
        }
    }

    /// Whether a majority with this leader has confirmed it.
    pub(crate) const fn is_confirmed(&self, slot_count: u8) -> bool {
        self.confirmed_slots.count_ones() >= slot_count as u32 / 2
    }
}

/// The answer to a demand. It identifies the processes that have joined, which a leader of version
/// 4 waits for before it admits one.
pub(crate) fn confirmation(demand: LeaseLimit, group: u64, members: &Membership) -> LeaseLimit {
    let count: u64 = members.generations.iter().map(|generation| u64::from(*generation)).sum();
    LeaseLimit { joined: group.wrapping_add(count), ..demand }
}
