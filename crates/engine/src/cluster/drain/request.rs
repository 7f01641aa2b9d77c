//! Turns an operator's request to start or cancel a drain into a numbered *order*, which all nodes
//! follow. See "Drains" in the cluster protocol.
//!
//! An order cannot be retracted, because every node passes it on. So the node that receives the
//! request first checks that the leader and a majority are reachable and in the same term as
//! itself. The leader then issues the order, with its term encoded in the number. The order
//! therefore outranks those of earlier leaders, even one that only a partitioned node remembers.

use super::Drain;
use crate::cluster::health::peers::Peers;
use crate::peer::message::{DrainOrder, DrainReport};
use ticketing_lock_core::Instant;

/// The start of the range of drain order numbers that encode a leader's term.
const LEADER_NUMBER_MIN: u64 = 1 << 63;
/// The size of the range of order numbers that is reserved for each Raft term.
const NUMBERS_PER_TERM: u64 = 1 << 32;
/// The minimum step between drain order numbers. All nodes of a cluster must number alike.
const NUMBERS_PER_ORDER: u64 = 256;

/// The outcome of a request to start or cancel a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrainOutcome {
    /// A majority that includes the leader has adopted the drain order.
    Confirmed,
    /// A request for the opposite drain state has superseded this request.
    Overtaken,
    /// The request timed out, but a drain order may have been issued, and may still take effect.
    Unconfirmed,
    /// The request had no effect. It timed out or was abandoned before the leader and a majority
    /// had responded in this node's term.
    Unreached,
}

/// Who leads, as far as this node knows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lead {
    pub(crate) slot: u8,
    pub(crate) term: u64,
}

#[derive(Debug)]
pub(crate) struct DrainRequest {
    is_on: bool,
    since: Instant,
    until: Instant,
    /// The term in each slot's latest answer to a report that this node sent at or after `since`.
    terms: Vec<Option<u64>>,
    stage: Stage,
    /// How many operator commands share this request. [`Self::abandon`] only drops the request once
    /// all of them have stopped waiting.
    command_count: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Checking,
    /// Like `Checking`, but this request has replaced one that the leader may already have seen.
    Rechecking,
    /// Asking the leader of `term` to issue a drain order that is newer than `known`.
    Asking {
        term: u64,
        known: DrainOrder,
    },
    Spreading,
    Ended(DrainOutcome),
}

impl DrainRequest {
    pub(crate) fn new(is_on: bool, slot_count: u8, since: Instant, until: Instant) -> Self {
        let terms = vec![None; usize::from(slot_count)];
        Self { is_on, since, until, terms, stage: Stage::Checking, command_count: 1 }
    }

    /// Inherits the waiting operator commands of `earlier`, if that request is still pending and
    /// has the same goal.
    pub(crate) fn inherit_commands(&mut self, earlier: &Self) {
        if earlier.outcome(self.is_on, self.since).is_none() {
            self.command_count += earlier.command_count;
            if earlier.stage != Stage::Checking {
                self.stage = Stage::Rechecking;
            }
        }
    }

    /// Records that an operator has stopped waiting for a drain to start (`is_on`) or be cancelled.
    /// Returns whether this request was dropped as a result.
    ///
    /// A request to start a drain is dropped once nobody is waiting for it, unless the leader may
    /// already have seen it. A cancellation is never dropped, because it only restores service.
    pub(crate) fn abandon(&mut self, is_on: bool) -> bool {
        let is_to_begin = is_on && self.is_on;
        if !is_to_begin || self.stage != Stage::Checking {
            return false;
        }
        self.command_count -= 1;
        if self.command_count > 0 {
            return false;
        }
        self.stage = Stage::Ended(DrainOutcome::Unreached);
        true
    }

    /// Records a peer's answer to the report that this node sent at time `asked`.
    pub(crate) fn record_answer(&mut self, slot: u8, asked: Instant, report: Option<DrainReport>) {
        if asked >= self.since {
            self.terms[usize::from(slot)] = report.and_then(|report| report.term);
        }
    }

    /// Moves the request to its next stage if possible.
    pub(crate) fn advance(&mut self, drain: &Drain, peers: &Peers, lead: Lead, now: Instant) {
        let order = drain.order();
        let agrees = |slot: u8| self.terms[usize::from(slot)] == Some(lead.term);
        let shares = |slot| drain.is_shared_by(&peers[slot]);

        self.stage = match self.stage {
            _ if self.outcome(self.is_on, now).is_some() => return,
            Stage::Spreading if order.is_on != self.is_on => Stage::Ended(DrainOutcome::Overtaken),
            Stage::Spreading if drain.is_majority(lead.slot, shares) => {
                Stage::Ended(DrainOutcome::Confirmed)
            }
            Stage::Spreading | Stage::Ended(_) => return,
            Stage::Asking { term, known }
                if order.is_on == self.is_on && order > known && term_of(order) >= term =>
            {
                Stage::Spreading
            }
            _ if !drain.is_majority(lead.slot, agrees) => return,
            _ => Stage::Asking { term: lead.term, known: order },
        };
    }

    /// The request to put in this node's report: `true` to start a drain, or `false` to cancel it.
    /// `None` unless this node is asking the leader of `term` for an order newer than `known`.
    pub(crate) fn requested(&self, known: DrainOrder, term: u64, now: Instant) -> Option<bool> {
        (self.stage == Stage::Asking { term, known } && now < self.until).then_some(self.is_on)
    }

    /// The outcome for an operator who asked for `is_on`. `None` while the request is pending.
    pub(crate) fn outcome(&self, is_on: bool, now: Instant) -> Option<DrainOutcome> {
        match self.stage {
            _ if is_on != self.is_on => Some(DrainOutcome::Overtaken),
            Stage::Ended(outcome) => Some(outcome),
            _ if now < self.until => None,
            Stage::Checking => Some(DrainOutcome::Unreached),
            Stage::Rechecking | Stage::Asking { .. } | Stage::Spreading => {
                Some(DrainOutcome::Unconfirmed)
            }
        }
    }
}

/// Returns the drain order that the leader of `term` should issue for the request in `report`. The
/// report must match the leader's term and its latest order, `own`, so that a delayed request can't
/// undo a newer order.
pub(crate) fn order_for(report: DrainReport, own: DrainOrder, term: u64) -> Option<DrainOrder> {
    let is_current = report.order == own && report.term == Some(term);
    let is_deposed = term_of(own) > term;
    if !is_current || is_deposed {
        return None;
    }
    let number_min = LEADER_NUMBER_MIN.saturating_add(term.saturating_mul(NUMBERS_PER_TERM));
    report.requested.map(|is_on| next_order(own, is_on, number_min))
}

pub(crate) fn next_order(last: DrainOrder, is_on: bool, number_min: u64) -> DrainOrder {
    DrainOrder { number: last.number.saturating_add(NUMBERS_PER_ORDER).max(number_min), is_on }
}

/// The Raft term encoded in a drain order's number, or 0 if no leader has issued the order.
const fn term_of(order: DrainOrder) -> u64 {
    order.number.saturating_sub(LEADER_NUMBER_MIN) / NUMBERS_PER_TERM
}
