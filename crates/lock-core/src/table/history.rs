//! A running checksum of the effects of all commands applied to a table.

use crate::command::{Event, Owner, RefusedReason};

/// The fractional part of the golden ratio: odd, with evenly spread bits.
const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;

/// A 64-bit rolling checksum that detects diverged replicas. It does not resist forgery; commands
/// are authenticated elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct History(u64);

/// State changes that no event describes.
#[derive(Clone, Copy)]
#[repr(u64)]
pub(crate) enum Change {
    Configured = 32,
    FloorRaised,
    Reclaimed,
    Withdrawn,
}

impl History {
    pub(crate) const fn new() -> Self {
        Self(0)
    }

    pub(crate) const fn from_u64(value: u64) -> Self {
        Self(value)
    }

    pub(crate) const fn get(self) -> u64 {
        self.0
    }

    pub(crate) fn change(&mut self, effect: Change, detail: u64) {
        self.fold(effect as u64, detail);
    }

    #[inline(always)]
    pub(crate) fn event(&mut self, event: &Event) {
        match *event {
            Event::Expired { token } => self.fold(1, token),
            // Older versions don't hash the lease, and all replicas must get the same checksum.
            Event::Granted { owner, token, key_count, lease_seconds: _ } => {
                self.answer(2 + ((key_count as u64) << 8), owner);
                self.fold(0, token);
            }
            Event::GroupMismatch { owner } => self.answer(3, owner),
            Event::NotHeld { owner } => self.answer(4, owner),
            Event::Queued { owner, arrival } => self.queued(owner, arrival, 0),
            Event::Refused { owner, reason: RefusedReason::Malformed } => self.answer(7, owner),
            // These reasons share one code, to match the checksum of older versions. The client
            // gets the same reply for all of them.
            Event::Refused {
                owner,
                reason: RefusedReason::Capacity | RefusedReason::Memory | RefusedReason::Waiters,
            } => self.answer(6, owner),
            Event::Released { owner } => self.answer(8, owner),
            Event::TimedOut { owner, key_count } => {
                self.answer(9 + ((key_count as u64) << 8), owner);
            }
            Event::WaiterDropped { owner } => self.answer(10, owner),
            Event::Withdrawn { owner } => self.answer(11, owner),
            Event::NotRenewed { owner } => self.answer(12, owner),
            Event::Renewed { owner, token } => {
                self.answer(13, owner);
                self.fold(0, token);
            }
        }
    }

    /// Records that a request was queued with the enqueue time `since`. If that is 0, the checksum
    /// matches that of older versions, which have no enqueue times.
    #[inline]
    pub(crate) fn queued(&mut self, owner: Owner, arrival: u64, since: u64) {
        self.answer(5, owner);
        self.fold(since, arrival);
    }

    fn answer(&mut self, kind: u64, owner: Owner) {
        // Shift `kind` into the high bits, which clients' request ids don't normally reach.
        self.fold(owner.session.get(), owner.request_id ^ kind << 48);
    }

    /// Mixes two words into the checksum, with a 128-bit multiply whose halves are XORed together.
    fn fold(&mut self, left: u64, right: u64) {
        let product = u128::from(self.0.rotate_left(23) ^ left ^ MULTIPLIER)
            * u128::from(right.wrapping_mul(MULTIPLIER) ^ self.0 | 1);
        self.0 = (product as u64 ^ (product >> 64) as u64).wrapping_add(MULTIPLIER);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SessionId;
    use std::collections::BTreeSet;
    use std::vec::Vec;

    /// All events, each also with one field changed.
    fn events() -> Vec<Event> {
        let mut events = Vec::from([Event::Expired { token: 1 }, Event::Expired { token: 2 }]);
        for (session, request_id) in [(1, 1), (1, 2), (2, 1)] {
            let owner = Owner { session: SessionId::new(session, 0), request_id };
            let (capacity, malformed) = (RefusedReason::Capacity, RefusedReason::Malformed);
            events.extend([
                Event::Granted { owner, token: 1, key_count: 1, lease_seconds: 1 },
                Event::Granted { owner, token: 2, key_count: 1, lease_seconds: 1 },
                Event::Granted { owner, token: 1, key_count: 2, lease_seconds: 1 },
                Event::GroupMismatch { owner },
                Event::NotHeld { owner },
                Event::Queued { owner, arrival: 1 },
                Event::Queued { owner, arrival: 2 },
                Event::Refused { owner, reason: capacity },
                Event::Refused { owner, reason: malformed },
                Event::Released { owner },
                Event::NotRenewed { owner },
                Event::Renewed { owner, token: 1 },
                Event::Renewed { owner, token: 2 },
                Event::TimedOut { owner, key_count: 1 },
                Event::TimedOut { owner, key_count: 2 },
                Event::WaiterDropped { owner },
                Event::Withdrawn { owner },
            ]);
        }
        events
    }

    #[test]
    fn the_lease_of_a_grant_is_left_out() {
        let owner = Owner { session: SessionId::new(1, 0), request_id: 1 };
        let [short, long] = [1, 250].map(|lease_seconds| {
            let mut history = History::new();
            history.event(&Event::Granted { owner, token: 1, key_count: 1, lease_seconds });
            history
        });
        assert_eq!(short, long);
    }

    #[test]
    fn every_other_field_and_the_order_of_effects_matter() {
        let events = events();
        let mut seen = BTreeSet::from([0]);
        for first in &events {
            let mut history = History::new();
            history.event(first);
            assert!(seen.insert(history.get()), "{first:?}");
            for second in &events {
                let mut history = history;
                history.event(second);
                assert!(seen.insert(history.get()), "{first:?} then {second:?}");
            }
        }
        let changes =
            [Change::Configured, Change::FloorRaised, Change::Reclaimed, Change::Withdrawn];
        for effect in changes {
            for detail in 0..3 {
                let mut history = History::new();
                history.change(effect, detail);
                assert!(seen.insert(history.get()));
            }
        }
    }
}
