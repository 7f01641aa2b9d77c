//! Renewals of leases. A grant is a long hold from its first renewal on.

use crate::command::{Event, EventSink, Owner};
use crate::store::holds::Hold;
use crate::store::node::NIL;
use crate::table::LockTable;
use crate::time::Instant;

/// A grant as a renewal finds it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lease {
    /// The length of the lease.
    pub seconds: u8,
    /// Whether it was renewed before.
    pub is_long_hold: bool,
}

impl LockTable {
    /// Returns the number of grants that were renewed.
    pub fn long_hold_count(&self) -> usize {
        self.holds.count()
    }

    /// Returns the lease with which this token holds the key, if it does.
    pub fn lease(&self, token: u64, key: &[u8]) -> Option<Lease> {
        let grant = self.nodes.get(self.find_holder(token, key)?);
        Some(Lease { seconds: grant.lease_seconds, is_long_hold: grant.is_long_hold() })
    }

    /// Returns all keys of the grant that holds this key with this token.
    pub fn keys_of_grant(&self, token: u64, key: &[u8]) -> impl Iterator<Item = &[u8]> + use<'_> {
        let first = self.find_holder(token, key).map(|grant| self.nodes.first_link(grant));
        let next = |link: &u32| Some(self.nodes.next_link(*link)).filter(|next| *next != NIL);
        core::iter::successors(first, next).map(|link| self.keys.bytes(self.nodes.get(link).key))
    }

    pub(crate) fn renew(
        &mut self,
        owner: Owner,
        token: u64,
        key: &[u8],
        events: &mut impl EventSink,
    ) {
        let Some(grant) = self.find_holder(token, key) else {
            return self.emit(Event::NotRenewed { owner }, events);
        };
        self.export_before_renewal(grant);
        if let Some(hold) = self.hold(grant) {
            self.holds.set(grant, hold.renewed());
            self.timers.stop(&mut self.nodes, grant);
            self.timers.start(&mut self.nodes, grant, self.clock);
        } else {
            // A replica cannot refuse. Others have asked before.
            self.reserve_long_holds();
            let held_nanoseconds = self.held_nanoseconds(grant, self.clock);
            self.begin_hold(grant, Hold::new(1, held_nanoseconds, self.clock));
        }
        self.emit(Event::Renewed { owner, token }, events);
    }

    /// Turns a plain grant into a long hold, whose lease begins now.
    pub(crate) fn begin_hold(&mut self, grant: u32, hold: Hold) {
        self.holds.add(grant, hold);
        self.timers.stop(&mut self.nodes, grant);
        self.nodes.get_mut(grant).set_long_hold(true);
        self.timers.start(&mut self.nodes, grant, self.clock);
    }

    /// Returns `None` unless the request is a long hold.
    #[inline]
    pub(crate) fn hold(&self, request: u32) -> Option<Hold> {
        self.nodes.get(request).is_long_hold().then(|| self.holds.get(request))
    }

    /// The time since a grant. `now` must not be before the table's clock.
    #[inline]
    pub(crate) fn held_nanoseconds(&self, grant: u32, now: Instant) -> u64 {
        match self.hold(grant) {
            Some(hold) => hold.held_nanoseconds(now),
            None => self.nodes.get(grant).lease_age_nanoseconds(now),
        }
    }

    pub(crate) fn first_key(&self, request: u32) -> u32 {
        self.nodes.get(self.nodes.first_link(request)).key
    }
}
