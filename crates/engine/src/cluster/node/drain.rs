//! A node's handling of drains. `drain/mod.rs` explains why the scheme is safe.

use super::Node;
use crate::cluster::drain::DrainWait;
use crate::cluster::drain::request::{DrainOutcome, DrainRequest, Lead, next_order, order_for};
use crate::cluster::health::peers::Peer;
use crate::cluster::membership::member::Member;
use crate::peer::message::{DrainOrder, DrainReport, MemberReport};
use std::time::Duration;
use ticketing_lock_core::{Command, Instant};
use ticketing_raft_log::RaftLog;

impl Node {
    /// Asks the cluster to start or cancel a drain. On a single server, this takes effect at once.
    pub(super) fn request_drain(&mut self, is_on: bool, time_max: Duration, now: Instant) {
        if self.single.is_some() {
            return self.follow_drain_order(next_order(self.drain.order(), is_on, 0));
        }
        let slot_count = self.settings.bootstrap.slot_count;
        let mut request = DrainRequest::new(is_on, slot_count, now, now.after(time_max));
        if let Some(earlier) = &self.drain_request {
            request.inherit_commands(earlier);
        }
        self.drain_request = Some(request);
        self.reports.send_soon();
    }

    pub(super) fn drain_outcome(&self, is_on: bool, now: Instant) -> Option<DrainOutcome> {
        let request = self.drain_request.as_ref();
        request.map_or(Some(DrainOutcome::Confirmed), |request| request.outcome(is_on, now))
    }

    pub(super) fn continue_drain_request(&mut self, now: Instant) {
        let before = self.drain_report(now);
        let (Some(request), Some(slot), Some(term)) =
            (&mut self.drain_request, self.leader_slot, before.term)
        else {
            return;
        };
        let lead = Lead { slot, term };
        let clock = self.settings.bootstrap.unix_milliseconds(now);
        if let Some(order) = request.advance(&self.drain, &self.peers, lead, clock, now) {
            self.follow_drain_order(order);
        }
        let report = self.drain_report(now);
        if report != before {
            self.reports.send_soon();
        }
        self.fulfil_drain_request(report);
    }

    pub(super) fn drain_report(&self, now: Instant) -> DrainReport {
        let term = self.log().map(RaftLog::term);
        let request = self.drain_request.as_ref().zip(term);
        let requested =
            request.and_then(|(request, term)| request.requested(self.drain.order(), term, now));
        DrainReport { term, requested, ..self.drain.report() }
    }

    /// Handles the parts of a peer's report that concern drains: an answer to this node's quorum
    /// check, or a request that the leader start or cancel a drain.
    pub(super) fn receive_drain_report(&mut self, report: &MemberReport, now: Instant) {
        // `answer` echoes the time at which this node sent a report. A time in the future must have
        // come from an earlier process in this slot.
        let is_answer = (1..=now.as_nanos()).contains(&report.answer);
        if is_answer && let Some(request) = &mut self.drain_request {
            request.record_answer(
                report.node.slot(),
                Instant::from_nanos(report.answer),
                report.drain,
            );
        }
        if let Some(drain) = report.drain {
            self.fulfil_drain_request(drain);
        }
    }

    fn fulfil_drain_request(&mut self, report: DrainReport) {
        if let Some(log) = self.log()
            && self.is_leader()
            && let Some(order) = order_for(report, self.drain.order(), log.term())
        {
            self.follow_drain_order(order);
        }
    }

    pub(super) fn follow_drain_order(&mut self, order: DrainOrder) {
        if self.drain.follow(order) {
            self.reports.send_soon();
            // Remove all waiters, or a contended key would keep being granted during the drain.
            if order.is_on {
                self.enqueue(Command::ClearWaiters);
            }
        }
    }

    pub(super) fn record_if_idle(&mut self) {
        let Some(member @ Member { log, .. }) = &self.member else { return };
        if !self.drain.is_on() {
            return;
        }

        let has_proposals = self.leadership.as_ref().is_some_and(|own| own.proposals().count() > 0);
        let is_applied = member.is_voter() && log.applied() == log.status().last;
        if is_applied && !has_proposals && self.replica().table().key_count() == 0 {
            self.drain.record_idle();
        }
    }

    /// The slots whose nodes run a release that is too old to support drains.
    pub(super) fn slots_without_drain(&self) -> Vec<u8> {
        self.peers.slots_where(Peer::cannot_drain)
    }

    /// What a drain still waits for. `None` if no lock is held, and none can be granted.
    pub(super) fn drain_wait(&self, now: Instant) -> Option<DrainWait> {
        let table = self.replica().table();
        let old = self.slots_without_drain();
        if !old.is_empty() {
            Some(DrainWait::OldRelease(old))
        } else if let Some(leases) = self.member.as_ref().and_then(|own| own.old_leases(now)) {
            Some(DrainWait::OldLeases(leases))
        } else if table.grant_count() > 0 {
            Some(DrainWait::Locks(table.grant_count()))
        } else {
            self.drain.wait(&self.peers, now)
        }
    }
}
