//! What members report to one another. Cluster protocol, "Reports".

use super::replicated::{Exit, Replicated};
use crate::cluster::leader::lease_demand::{LeaseDemand, confirmation};
use crate::cluster::log::versions::{VERSION_DURABLE, VERSION_WITHDRAWALS};
use crate::cluster::membership::bootstrap::later;
use crate::limits::REPORT_PAUSE;
use crate::peer::limits::ORPHANS_PER_REPORT_MAX;
use crate::peer::message::{Checksum, MemberReport, PeerMessage};
use crate::requests::sessions::Sessions;
use ticketing_lock_core::Instant;
use ticketing_raft_log::RaftLog;

impl Replicated {
    /// Reports the checksums that this node has computed since the last call.
    pub(crate) fn report_checksums(&mut self, now: Instant) {
        for checksum in std::mem::take(&mut self.replica.checksums) {
            let Some(node) = self.log.as_ref().map(RaftLog::id) else { return };
            self.checksums.add(node, checksum);
            self.compare(checksum, now);
            self.report(|report| report.checksum = Some(checksum));
        }
    }

    /// Repeats what other nodes may have missed, and measures the way to them.
    pub(crate) fn report_regularly(&mut self, now: Instant) {
        self.update_survey(now);
        let is_due = now >= self.next_report;
        if is_due || self.awaits_lease_confirmations() {
            self.demand_leases();
        }
        if !is_due {
            return;
        }
        self.next_report = later(now, REPORT_PAUSE);
        let node = self.log.as_ref().map(RaftLog::id);
        let checksum = node.and_then(|node| self.checksums.latest(node));
        let room_bytes = self.own_room_bytes() as u64;
        // A learner has no table yet. Counting all of it as growth would refuse requests that fit.
        let is_voter = self.log.as_ref().is_some_and(|log| log.membership().is_voter(log.id()));
        let load = is_voter.then(|| self.load() as u64);
        let is_disk_failing = self.disk_fault(now).is_some();
        self.report(|report| {
            report.is_disk_failing = is_disk_failing;
            report.checksum = checksum;
            report.question = now.as_nanos();
            report.room_bytes = Some(room_bytes);
            report.load = load;
        });
        self.report_orphans();
    }

    /// Sends a report to every other node.
    pub(crate) fn report(&mut self, fill: impl FnOnce(&mut MemberReport)) {
        let Some(mut report) = self.empty_report() else { return };
        fill(&mut report);
        for slot in 0..self.settings.bootstrap.slot_count {
            self.send(slot, PeerMessage::Report(report.clone()));
        }
    }

    /// Tells the leader which requests have lost their clients.
    fn report_orphans(&mut self) {
        let (Some(report), Some(leader)) = (self.empty_report(), self.leader_slot) else { return };
        if self.replica.orphans.is_empty() {
            return;
        }
        let orphans: Vec<_> = self.replica.orphans.iter().collect();
        if self.is_leader() {
            // The cluster may not have known withdrawals when this node began to lead.
            return self.end_reported_orphans(&orphans);
        }
        for orphans in orphans.chunks(ORPHANS_PER_REPORT_MAX) {
            let report = MemberReport { orphans: orphans.into(), ..report.clone() };
            self.send(leader, PeerMessage::Report(report));
        }
    }

    /// `None` until this process is a member.
    pub(crate) fn empty_report(&self) -> Option<MemberReport> {
        let (group, node) = self.bootstrap.member()?;
        Some(MemberReport {
            group,
            node,
            token_floor: self.beginning.token_floor,
            leader_slot: self.leader_slot,
            checksum: None,
            orphans: Vec::new(),
            question: 0,
            answer: 0,
            room_bytes: None,
            load: None,
            is_disk_failing: false,
            lease_demand: None,
            lease_confirmation: None,
        })
    }

    /// Handles a report from the process that the handshake identified.
    pub(crate) fn receive_report(
        &mut self,
        sessions: &mut Sessions,
        slot: u8,
        incarnation: u64,
        report: &MemberReport,
        now: Instant,
    ) {
        let is_linked = self.bootstrap.linked_to(slot) == Some(incarnation);
        let Some(log) = self.log.as_mut().filter(|_| report.node.slot() == slot) else { return };
        if report.group != self.group {
            if self.versions.is_durable(slot, incarnation) {
                self.compare_epochs(report, now);
            }
            return;
        }
        if !log.membership().contains(report.node) {
            // A learner sends nothing else, so after a restart it would wait for ever.
            let is_removed = log.membership().has_removed(report.node);
            if is_removed && is_linked && self.speakers.is_resumed(incarnation) {
                self.send(slot, PeerMessage::Removed { node: report.node });
            }
            return;
        }
        log.heard(report.node);
        if report.answer > 0 {
            self.round_trips.add(slot, Instant::from_nanos(report.answer).until(now));
        }
        if let Some(size_bytes) = report.room_bytes {
            self.note_room(slot, size_bytes, report.load);
        }
        if let (true, Some(empty)) = (report.question > 0, self.empty_report()) {
            let answer = MemberReport { answer: report.question, ..empty };
            self.send(slot, PeerMessage::Report(answer));
        }
        if let Some(checksum) = report.checksum {
            self.checksums.add(report.node, checksum);
            self.compare(checksum, now);
        }
        let is_about_leases = report.lease_demand.or(report.lease_confirmation).is_some();
        if is_about_leases && self.listens_to(slot, incarnation, report.group, report.node) {
            self.receive_leases(report);
            self.drive(sessions, now);
        }
        self.end_reported_orphans(&report.orphans);
    }

    /// Whether this node leads nodes of version 4, and too few of them have recorded the leases.
    pub(crate) fn awaits_lease_confirmations(&self) -> bool {
        let slot_count = self.settings.bootstrap.slot_count;
        self.replica.version == VERSION_WITHDRAWALS
            && self.leadership.as_ref().is_some_and(|it| !it.lease_demand.is_confirmed(slot_count))
    }

    fn demand_leases(&mut self) {
        let log = self.log.as_ref().filter(|_| self.is_leader());
        if let Some(log) = log.filter(|_| self.replica.version < VERSION_DURABLE) {
            let demand = LeaseDemand::of_term(log.term());
            self.report(|report| report.lease_demand = Some(demand));
        }
    }

    fn receive_leases(&mut self, report: &MemberReport) {
        let (Some(log), Some(empty)) = (&self.log, self.empty_report()) else { return };
        let slot = report.node.slot();
        if let Some((leadership, limit)) = self.leadership.as_mut().zip(report.lease_confirmation) {
            leadership.lease_demand.confirm(slot, limit, log.term());
        }
        if let Some(demand) = report.lease_demand {
            let lease_confirmation = Some(confirmation(demand, self.group, log.membership()));
            self.send(slot, PeerMessage::Report(MemberReport { lease_confirmation, ..empty }));
        }
    }

    /// Stops this node if its state is wrong.
    fn compare(&mut self, Checksum { index, .. }: Checksum, now: Instant) {
        let Some(log) = &self.log else { return };
        self.checksums.retain(log.membership());
        if self.checksums.is_outvoted(log.id(), index, log.membership()) {
            self.end(Exit::Diverged(index), now);
        }
    }
}
