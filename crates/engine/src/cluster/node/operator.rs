//! A node's part in a drain. `health/drain.rs` says why that is safe.

use super::Node;
use crate::cluster::health::drain::DrainWait;
use crate::peer::message::DrainOrder;
use ticketing_lock_core::{Command, Instant};

impl Node {
    /// Begins or cancels a drain of the whole cluster.
    pub(super) fn order_drain(&mut self, is_on: bool, now: Instant) {
        let unix_milliseconds = self.settings.bootstrap.unix_milliseconds(now);
        self.follow_drain_order(self.drain.order(is_on, unix_milliseconds), now);
    }

    pub(super) fn follow_drain_order(&mut self, order: DrainOrder, now: Instant) {
        if self.drain.follow(order) {
            self.next_report = now;
            // With its waiters, a busy key would never become free.
            if order.is_on {
                self.enqueue(Command::ClearWaiters);
            }
        }
    }

    pub(super) fn note_if_idle(&mut self) {
        let Some(log) = self.log.as_ref().filter(|_| self.drain.is_on()) else { return };
        let has_proposals = self.leadership.as_ref().is_some_and(|own| own.proposals().count() > 0);
        let is_applied = log.membership().is_voter(log.id()) && log.applied() == log.status().last;
        if is_applied && !has_proposals && self.replica.table().key_count() == 0 {
            self.drain.note_idle();
        }
    }

    /// The slots whose nodes cannot drain.
    pub(super) fn slots_without_drain(&self) -> Vec<u8> {
        let is_old = |slot: &u8| self.drain.is_old(*slot) || self.versions.is_quiet(*slot);
        (0..self.settings.bootstrap.slot_count).filter(is_old).collect()
    }

    /// What a drain still waits for. `None` if no lock is held, and none can be granted.
    pub(super) fn drain_wait(&self, now: Instant) -> Option<DrainWait> {
        let (table, old) = (self.replica.table(), self.slots_without_drain());
        if !old.is_empty() {
            Some(DrainWait::OldRelease(old))
        } else if let Some(leases) = self.epoch.old_leases(table, now) {
            Some(DrainWait::OldLeases(leases))
        } else if table.grant_count() > 0 {
            Some(DrainWait::Locks(table.grant_count()))
        } else {
            self.drain.wait(now)
        }
    }
}
