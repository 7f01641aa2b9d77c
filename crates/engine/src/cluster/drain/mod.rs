//! During a drain, the cluster grants no new locks, so that it can be stopped with none held.
//!
//! Drains aren't recorded in the log, because a new kind of entry would prevent downgrades.
//! Instead, each node keeps the latest *order* to start or cancel a drain in memory, repeats it in
//! its reports, and adopts any newer order. A draining node sends its order at the start of every
//! link, so a restarted peer starts draining before it can get that node's vote. `request.rs`
//! explains how orders are issued.
//!
//! Only a node that isn't draining yet can admit an acquire. So no lock can be held once every node
//! has been *idle* during the drain, with all its entries applied and an empty lock table.

pub mod request;

use crate::cluster::health::peers::{Peer, Peers, PeriodicReport};
use crate::cluster::log::old_leases::OldLeases;
use crate::cluster::membership::slots::Slots;
use crate::limits::DRAIN_REPORT_TIME_MAX;
use crate::peer::message::{DrainOrder, DrainReport};
use std::fmt;
use ticketing_lock_core::Instant;

/// What a node knows about the drain of its cluster.
#[derive(Debug)]
pub(crate) struct Drain {
    own: DrainReport,
    slot: u8,
    slot_count: u8,
}

/// What a drain still waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainWait {
    /// The slots whose nodes haven't recently confirmed that they have been idle during this drain.
    Confirmation(Vec<u8>),
    /// The number of locks that are still held.
    Locks(usize),
    OldLeases(OldLeases),
    /// This node hasn't been idle during the drain yet, usually because it still has log entries to
    /// apply.
    Requests,
}

impl Drain {
    pub(crate) fn new(slot: u8, slot_count: u8) -> Self {
        Self { own: DrainReport::default(), slot, slot_count }
    }

    #[inline]
    pub(crate) const fn is_on(&self) -> bool {
        self.own.order.is_on
    }

    pub(crate) const fn report(&self) -> DrainReport {
        self.own
    }

    pub(crate) const fn order(&self) -> DrainOrder {
        self.own.order
    }

    /// Adopts a drain order if it is newer than the current one. Returns whether it did.
    pub(crate) fn follow(&mut self, order: DrainOrder) -> bool {
        let is_later = order > self.own.order;
        if is_later {
            self.own = DrainReport { order, ..DrainReport::default() };
        }
        is_later
    }

    /// Records that this node has applied all its entries, and that its lock table is empty.
    pub(crate) const fn record_idle(&mut self) {
        self.own.was_idle = self.is_on();
    }

    /// Whether the peer has reported the same drain order as this node.
    pub(crate) fn is_shared_by(&self, peer: &Peer) -> bool {
        let drain = peer.report.as_ref().and_then(|report| report.drain);
        drain.is_some_and(|drain| drain.order == self.order())
    }

    /// Whether this node and the slots for which `agrees` returns `true` form a majority that
    /// includes the leader.
    pub(crate) fn is_majority(&self, leader: u8, agrees: impl Fn(u8) -> bool) -> bool {
        let counts = |slot: &u8| *slot == self.slot || agrees(*slot);
        let slots = 0..self.slot_count;
        counts(&leader) && slots.filter(counts).count() > usize::from(self.slot_count) / 2
    }

    /// What the drain is still waiting for, given that this node has no locks left. `None` if the
    /// drain is complete.
    pub(crate) fn wait(&self, peers: &Peers, now: Instant) -> Option<DrainWait> {
        let confirms = |report: &PeriodicReport| {
            report.drain.is_some_and(|drain| drain.order == self.own.order && drain.was_idle)
                && report.received_at.until(now) < DRAIN_REPORT_TIME_MAX
        };
        let mut open = peers.slots_where(|peer| !peer.report.as_ref().is_some_and(confirms));
        open.retain(|slot| *slot != self.slot);

        match self.own.was_idle {
            true => (!open.is_empty()).then_some(DrainWait::Confirmation(open)),
            false => Some(DrainWait::Requests),
        }
    }
}

impl fmt::Display for DrainWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Confirmation(slots) => {
                write!(f, "confirmation from {}; every node must be running", Slots(slots))
            }
            Self::Locks(1) => f.write_str("1 lock"),
            Self::Locks(count) => write!(f, "{count} locks"),
            Self::OldLeases(leases) => leases.fmt(f),
            Self::Requests => f.write_str("the last requests to be committed"),
        }
    }
}
