//! A node's handling of drains. `drain/mod.rs` explains why the scheme is safe.

use super::Node;
use super::roles::{AsMember, Role};
use crate::cluster::drain::DrainWait;
use crate::cluster::drain::request::{DrainOutcome, DrainRequest, Lead, next_order, order_for};
use crate::peer::message::{DrainOrder, DrainReport, MemberReport};
use std::time::Duration;
use ticketing_lock_core::Instant;

impl Node {
    /// Asks the cluster to start or cancel a drain. On a single server, this takes effect at once.
    pub(super) fn request_drain(&mut self, is_on: bool, time_max: Duration, now: Instant) {
        if self.process.single.is_some()
            && let Some(mut member) = self.as_member()
        {
            return member.follow_drain_order(next_order(member.process.drain.order(), is_on, 0));
        }
        let slot_count = self.process.settings.bootstrap.slot_count;
        let mut request = DrainRequest::new(is_on, slot_count, now, now.after(time_max));
        if let Some(earlier) = &self.process.drain_request {
            request.inherit_commands(earlier);
        }
        self.process.drain_request = Some(request);
        self.process.reports.send_soon();
    }

    pub(super) fn drain_outcome(&self, is_on: bool, now: Instant) -> Option<DrainOutcome> {
        let request = self.process.drain_request.as_ref();
        request.map_or(Some(DrainOutcome::Confirmed), |request| request.outcome(is_on, now))
    }

    /// What a drain still waits for. `None` if no lock is held, and none can be granted.
    pub(super) fn drain_wait(&self, now: Instant) -> Option<DrainWait> {
        let table = self.standing.table();
        if let Some(leases) = self.standing.member().and_then(|own| own.old_leases(now)) {
            Some(DrainWait::OldLeases(leases))
        } else if table.grant_count() > 0 {
            Some(DrainWait::Locks(table.grant_count()))
        } else {
            self.process.drain.wait(&self.process.peers, now)
        }
    }
}

impl AsMember<'_> {
    pub(super) fn continue_drain_request(&mut self, now: Instant) {
        let before = self.drain_report(now);
        let Some((slot, request)) = self.leader_slot().zip(self.process.drain_request.as_mut())
        else {
            return;
        };
        let lead = Lead { slot, term: self.member.log.term() };
        request.advance(&self.process.drain, &self.process.peers, lead, now);

        let report = self.drain_report(now);
        if report != before {
            self.process.reports.send_soon();
        }
        self.fulfil_drain_request(report);
    }

    pub(super) fn drain_report(&self, now: Instant) -> DrainReport {
        let term = self.member.log.term();
        let drain = &self.process.drain;
        let request = self.process.drain_request.as_ref();
        let requested = request.and_then(|request| request.requested(drain.order(), term, now));
        DrainReport { term: Some(term), requested, ..drain.report() }
    }

    /// Handles the parts of a peer's report that concern drains: an answer to this node's quorum
    /// check, or a request that the leader start or cancel a drain.
    pub(super) fn receive_drain_report(&mut self, report: &MemberReport, now: Instant) {
        // `answer` echoes the time at which this node sent a report. A time in the future must have
        // come from an earlier process in this slot.
        let is_answer = (1..=now.as_nanos()).contains(&report.answer);
        if is_answer && let Some(request) = &mut self.process.drain_request {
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
        if let Role::Leader(_) = self.role
            && let Some(order) =
                order_for(report, self.process.drain.order(), self.member.log.term())
        {
            self.follow_drain_order(order);
        }
    }

    pub(super) fn follow_drain_order(&mut self, order: DrainOrder) {
        if self.process.drain.follow(order) {
            self.process.reports.send_soon();
            // Remove all waiters, or a contended key would keep being granted during the drain.
            if order.is_on {
                self.clear_waiters();
            }
        }
    }

    pub(super) fn record_if_idle(&mut self) {
        if !self.process.drain.is_on() {
            return;
        }

        let log = &self.member.log;
        let has_proposals = self.role.leadership().is_some_and(|own| own.proposals().count() > 0);
        let is_applied = self.member.is_voter() && log.applied() == log.status().last;
        if is_applied && !has_proposals && self.member.replica.table().key_count() == 0 {
            self.process.drain.record_idle();
        }
    }
}
