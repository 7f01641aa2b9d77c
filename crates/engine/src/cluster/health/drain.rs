//! A drain: the cluster grants nothing new, so that it can be stopped without a lock being held.
//!
//! The log has no entry for it, or nodes could not go back to an earlier release. Each node keeps
//! the operator's last order in memory, repeats it in its reports, and takes over a later one. A
//! draining node names the order first on every new link, so a restarted node drains before it gets
//! that node's vote. `drain_request.rs` says where orders come from.
//!
//! Every acquire is admitted by some node that does not drain yet. So no lock is held once each
//! node has been *idle* since it began to drain, with all its entries applied and an empty table.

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
    /// The last regular report of each slot, and its time.
    others: Vec<Option<(Option<DrainReport>, Instant)>>,
    slot: u8,
}

/// What a drain still waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainWait {
    /// These nodes do not answer, do not drain yet, or have requests under way.
    Confirmation(Vec<u8>),
    /// So many locks are held.
    Locks(usize),
    OldLeases(OldLeases),
    /// These nodes would go on granting if they led.
    OldRelease(Vec<u8>),
    /// Requests that were admitted before the drain.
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

    /// Takes over an order, unless it knows that one or a later one. Returns whether it did.
    pub(crate) fn follow(&mut self, order: DrainOrder) -> bool {
        let is_later = order > self.own.order;
        if is_later {
            self.own = DrainReport { order, ..DrainReport::default() };
        }
        is_later
    }

    /// Notes that all entries of this node are applied, and that its table is empty.
    pub(crate) const fn record_idle(&mut self) {
        self.own.was_idle = self.is_on();
    }

    /// Notes a regular report. That of release 0.1.1 or an earlier one says nothing about drains.
    pub(crate) fn record(&mut self, slot: u8, report: Option<DrainReport>, now: Instant) {
        self.others[usize::from(slot)] = Some((report, now));
    }

    /// Forgets what a slot has said, because it may have another process now.
    pub(crate) fn forget(&mut self, slot: u8) {
        self.others[usize::from(slot)] = None;
    }

    /// Whether the slot has a node that knows no drains.
    pub(crate) fn is_old(&self, slot: u8) -> bool {
        matches!(self.others[usize::from(slot)], Some((None, _)))
    }

    /// Whether some node has release 0.1.2 or an earlier one.
    pub(crate) fn has_nodes_without_terms(&self) -> bool {
        self.others
            .iter()
            .flatten()
            .any(|(report, _)| report.is_none_or(|report| report.term.is_none()))
    }

    /// Whether the slot has reported this node's order. A node that cannot drain needs no cancel.
    pub(crate) fn is_shared_by(&self, slot: u8) -> bool {
        self.others[usize::from(slot)].is_some_and(|(report, _)| {
            report.map_or(!self.is_on(), |report| report.order == self.order())
        })
    }

    /// Whether this node and the slots that agree are a majority that includes the leader.
    pub(crate) fn is_majority(&self, leader: u8, agrees: impl Fn(u8) -> bool) -> bool {
        let counts = |slot: &u8| *slot == self.slot || agrees(*slot);
        let slots = (0..).take(self.others.len());
        counts(&leader) && slots.filter(counts).count() > self.others.len() / 2
    }

    /// What is left once this node's table is empty.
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
                write!(f, "the confirmation of {}; every node has to run", Slots(slots))
            }
            Self::Locks(1) => f.write_str("1 lock"),
            Self::Locks(count) => write!(f, "{count} locks"),
            Self::OldLeases(leases) => leases.fmt(f),
            Self::OldRelease(slots) => write!(
                f,
                "an upgrade of {}: releases up to 0.1.1 cannot drain, and grant locks whenever \
                 they lead",
                Slots(slots)
            ),
            Self::Requests => f.write_str("the last requests to be recorded"),
        }
    }
}
