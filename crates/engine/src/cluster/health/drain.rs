//! During a drain, the cluster grants no new locks, so that it can be stopped with none held.
//!
//! Drains aren't recorded in the log, because a new kind of entry would prevent downgrades.
//! Instead, each node keeps the latest *order* to start or cancel a drain in memory, repeats it in
//! its reports, and adopts any newer order. A draining node sends its order at the start of every
//! link, so a restarted peer starts draining before it can get that node's vote. `drain_request.rs`
//! explains how orders are issued.
//!
//! Only a node that isn't draining yet can admit an acquire. So no lock can be held once every node
//! has been *idle* during the drain, with all its entries applied and an empty lock table.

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
    /// The drain state in each slot's last periodic report, and when that report arrived.
    others: Vec<Option<(Option<DrainReport>, Instant)>>,
    slot: u8,
}

/// What a drain still waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainWait {
    /// The slots whose nodes haven't recently confirmed that they have been idle during this drain.
    Confirmation(Vec<u8>),
    /// The number of locks that are still held.
    Locks(usize),
    OldLeases(OldLeases),
    /// The slots whose release is too old to drain, and which would keep granting locks as the
    /// leader.
    OldRelease(Vec<u8>),
    /// This node hasn't been idle during the drain yet, usually because it still has log entries to
    /// apply.
    Requests,
}

impl Drain {
    pub(crate) fn new(slot: u8, slot_count: u8) -> Self {
        Self { own: DrainReport::default(), others: vec![None; usize::from(slot_count)], slot }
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

    /// Records the drain state from a peer's periodic report. `report` is `None` for releases up to
    /// 0.1.1, which don't support drains.
    pub(crate) fn record(&mut self, slot: u8, report: Option<DrainReport>, now: Instant) {
        self.others[usize::from(slot)] = Some((report, now));
    }

    /// Forgets a slot's last report, because a different process may be running there now.
    pub(crate) fn forget(&mut self, slot: u8) {
        self.others[usize::from(slot)] = None;
    }

    /// Whether the slot's last report came from a release that doesn't support drains.
    pub(crate) fn is_old(&self, slot: u8) -> bool {
        matches!(self.others[usize::from(slot)], Some((None, _)))
    }

    /// Whether any peer's last report had no Raft term, which means release 0.1.2 or earlier.
    pub(crate) fn has_nodes_without_terms(&self) -> bool {
        self.others
            .iter()
            .flatten()
            .any(|(report, _)| report.is_none_or(|report| report.term.is_none()))
    }

    /// Whether the slot has reported the same drain order as this node. A node that doesn't support
    /// drains counts as agreeing with a cancellation.
    pub(crate) fn is_shared_by(&self, slot: u8) -> bool {
        self.others[usize::from(slot)].is_some_and(|(report, _)| {
            report.map_or(!self.is_on(), |report| report.order == self.order())
        })
    }

    /// Whether this node and the slots for which `agrees` returns `true` form a majority that
    /// includes the leader.
    pub(crate) fn is_majority(&self, leader: u8, agrees: impl Fn(u8) -> bool) -> bool {
        let counts = |slot: &u8| *slot == self.slot || agrees(*slot);
        let slots = (0..).take(self.others.len());
        counts(&leader) && slots.filter(counts).count() > self.others.len() / 2
    }

    /// What the drain is still waiting for, given that this node has no locks left. `None` if the
    /// drain is complete.
    pub(crate) fn wait(&self, now: Instant) -> Option<DrainWait> {
        let has_confirmed = |heard: &Option<(Option<DrainReport>, Instant)>| {
            heard.is_some_and(|(report, at)| {
                report.is_some_and(|report| report.order == self.own.order && report.was_idle)
                    && at.until(now) < DRAIN_REPORT_TIME_MAX
            })
        };
        let others = (0..).zip(&self.others).filter(|(slot, _)| *slot != self.slot);
        let open: Vec<u8> =
            others.filter(|(_, heard)| !has_confirmed(heard)).map(|(slot, _)| slot).collect();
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
            Self::OldRelease(slots) => write!(
                f,
                "an upgrade of {}: releases up to 0.1.1 cannot drain, and will grant locks if they \
                 become the leader",
                Slots(slots)
            ),
            Self::Requests => f.write_str("the last requests to be committed"),
        }
    }
}
