//! Builds the reports that carry state which isn't in the log, and judges those of other nodes. See
//! "Reports" in the cluster protocol.

use crate::cluster::health::peers::{Peers, PeriodicReport};
use crate::cluster::health::settings::ComparedSettings;
use crate::cluster::membership::member::Member;
use crate::limits::REPORT_PAUSE;
use crate::peer::message::{Checksum, DrainReport, Fitness, MemberReport};
use ticketing_lock_core::Instant;

/// Knows when this node's next periodic report is due, and the settings that the report contains.
#[derive(Debug, Default)]
pub(super) struct Reports {
    /// `None` if a report should go out with the next tick.
    due_at: Option<Instant>,
    /// This node's settings, encoded as one number per setting.
    settings: Vec<u32>,
    /// Whether each of the `settings` affects clients.
    client_facing: Vec<bool>,
}

/// What the other parts of a node contribute to its periodic report.
#[derive(Clone, Copy)]
pub(super) struct Condition {
    pub(super) checksum: Option<Checksum>,
    pub(super) room_bytes: usize,
    /// The size of the lock table, or `None` on a learner, which may have no table yet. The leader
    /// would otherwise count its own table as growth since the report, and refuse requests that
    /// fit.
    pub(super) load: Option<usize>,
    pub(super) fitness: Fitness,
    pub(super) is_disk_failing: bool,
    pub(super) drain: DrainReport,
}

impl Reports {
    pub(super) fn set_settings(&mut self, numbers: Vec<u32>, client_facing: Vec<bool>) {
        self.settings = numbers;
        self.client_facing = client_facing;
    }

    /// Brings the periodic report forward to the next tick.
    pub(super) const fn send_soon(&mut self) {
        self.due_at = None;
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.due_at.is_none_or(|at| now >= at)
    }

    /// Fills in the periodic report, and schedules the next one.
    pub(super) fn periodic(
        &mut self,
        empty: MemberReport,
        own: Condition,
        now: Instant,
    ) -> MemberReport {
        self.due_at = Some(now.after(REPORT_PAUSE));
        MemberReport {
            question: now.as_nanos(),
            checksum: own.checksum,
            room_bytes: Some(own.room_bytes as u64),
            load: own.load.map(|load| load as u64),
            fitness: Some(own.fitness),
            is_disk_failing: own.is_disk_failing,
            drain: Some(own.drain),
            settings: self.settings[..].into(),
            ..empty
        }
    }

    /// Extracts what this node keeps of a peer's periodic report.
    pub(super) fn summarise(&self, report: &MemberReport, now: Instant) -> PeriodicReport {
        PeriodicReport {
            received_at: now,
            drain: report.drain,
            fitness: report.fitness,
            is_disk_failing: report.is_disk_failing,
            settings: report.settings.clone(),
            has_other_settings: self.differs_for_clients(&report.settings),
        }
    }

    fn differs_for_clients(&self, other: &[u32]) -> bool {
        let mut pairs = self.settings.iter().zip(other).zip(&self.client_facing);
        pairs.any(|((own, other), is_client_facing)| own != other && *is_client_facing)
    }

    pub(super) fn compared_settings(&self, peers: &Peers) -> ComparedSettings {
        let reports = peers.iter().map(|peer| peer.report.as_ref());
        let others =
            reports.map(|report| report.map_or(Vec::new(), |report| report.settings.to_vec()));
        ComparedSettings { own: self.settings.clone(), others: others.collect() }
    }
}

/// Who has sent a report to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sender {
    Member,
    /// A process with a member's id that this node doesn't accept as that member, such as a copy
    /// at another address. It can't vote, so its reports say nothing about the member's health.
    Copy,
    /// A former member. It `is_replaced` if a later process has become the voter of its slot.
    Removed {
        is_replaced: bool,
    },
    /// A process whose admission this node hasn't applied, or that uses an id of another slot.
    Stranger,
    /// A member of another bootstrap of this cluster identity.
    OtherGroup,
}

impl Sender {
    /// Judges a report that has arrived on the link from `slot`.
    pub(super) fn of(report: &MemberReport, slot: u8, is_copy: bool, own: &Member) -> Self {
        let members = own.log.membership();
        if report.node.slot() != slot {
            Self::Stranger
        } else if report.group != own.epoch.group() {
            Self::OtherGroup
        } else if members.contains(report.node) {
            if is_copy { Self::Copy } else { Self::Member }
        } else if members.has_removed(report.node) {
            Self::Removed { is_replaced: members.voter_in(slot) > Some(report.node) }
        } else {
            Self::Stranger
        }
    }
}
