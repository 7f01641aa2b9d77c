//! The rules that only matter beside nodes with the cluster protocols of release 0.1.0, versions 1
//! and 4. Those nodes have no durable log, and those of version 1 neither send nor read reports.
//! See "Versions" in the cluster protocol.
//!
//! Elsewhere, the node only asks `Version` whether the cluster can use a feature yet.

use super::Exit;
use super::process::Process;
use super::roles::{AsMember, Following, Role};
use crate::cluster::health::peers::Peers;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::leader::lease_demand::{LeaseDemand, confirmation};
use crate::cluster::membership::member::Member;
use crate::marks::mark;
use crate::peer::ids::Incarnation;
use crate::peer::message::{MemberReport, PeerMessage};
use crate::peer::version::Version;
use ticketing_lock_core::Instant;
use ticketing_lock_core::limits::SESSION_INDEX_BITS;
use ticketing_wire_codec::ErrorCode;

/// Returns the random part of a session id. Protocol version 1 rejects ids with anything but the
/// 20-bit index in their low half, so under that version the random bits go in the high half.
pub(super) const fn session_bits(version: Version, random: u64) -> u64 {
    if version.has_wide_session_ids() { random } else { random << (u32::BITS - SESSION_INDEX_BITS) }
}

/// Whether this node can't expect to hear from a peer: a follower of version 1 only ever talks to
/// its leader.
pub(super) fn cannot_hear(slot: u8, peers: &Peers, role: &Role) -> bool {
    matches!(role, Role::Follower(Following { leader_slot: Some(_), .. })) && peers[slot].is_quiet()
}

/// Stops catching up if the leader has version 1. It ignores reports, so no round would ever end.
pub(super) fn skip_catching_up(following: &mut Following, peers: &Peers) {
    if following.leader_slot.is_some_and(|slot| peers[slot].is_quiet()) {
        following.catch_up = None;
    }
}

impl Process {
    /// The refusal of a renewal while the cluster's version has no long holds.
    ///
    /// `BadKey` (`E` 1) makes a client give up on a new long hold. If the cluster is about to agree
    /// on a version with long holds, the reply is `NotActive` instead, so that the client retries.
    pub(super) fn early_renewal_refusal(&self) -> ErrorCode {
        let is_coming =
            self.versions.own().has_long_holds() && self.peers.all_support(Version::has_long_holds);
        if is_coming { ErrorCode::NotActive } else { ErrorCode::BadKey }
    }

    /// Whether the cluster is waiting for old leases, and the version of the process that wants to
    /// join in `slot` would ignore that wait.
    pub(super) fn would_ignore_old_leases(&self, own: &Member, slot: u8, now: Instant) -> bool {
        own.replica.has_old_leases() && !self.bootstrap.may_begin_again(slot, now)
    }

    /// Whether this node leads a cluster on protocol version 4, and a majority has yet to confirm
    /// recording the maximum lease length (see [`LeaseDemand`]).
    #[inline]
    pub(super) fn awaits_lease_confirmations(&self, own: &Member, leadership: &Leadership) -> bool {
        own.replica.version().needs_lease_demands()
            && !leadership.lease_demand().is_confirmed(self.settings.bootstrap.slot_count)
    }
}

impl AsMember<'_> {
    /// Whether a member of another group must be told to exit, because the cluster was bootstrapped
    /// again while it was stopped. From version 5 on, a node detects that itself.
    pub(super) fn must_evict(&self, slot: u8, incarnation: Incarnation) -> bool {
        self.leader_slot().is_some() && !self.process.peers[slot].is_durable(incarnation)
    }

    /// Sends a leader's lease demand with each periodic report, and with every tick until a
    /// majority has confirmed it.
    pub(super) fn demand_leases(&mut self, is_report_due: bool) {
        let Some(leadership) = self.role.leadership() else { return };
        if (is_report_due || self.process.awaits_lease_confirmations(self.member, leadership))
            && !self.member.replica.version().has_durable_log()
            && let Some(empty) = self.empty_report()
        {
            let demand = LeaseDemand::of_term(self.member.log.term());
            self.broadcast(&MemberReport { lease_demand: Some(demand), ..empty });
        }
    }

    /// Handles the lease demand or the confirmation in a member's report, if there is one.
    pub(super) fn receive_leases(&mut self, incarnation: Incarnation, report: &MemberReport) {
        let slot = report.node.slot();
        let is_about_leases = report.lease_demand.or(report.lease_confirmation).is_some();
        if !is_about_leases || !self.listens_to(slot, incarnation, report.group, report.node) {
            return;
        }
        let Some(empty) = self.empty_report() else { return };

        let log = &self.member.log;
        if let (Role::Leader(leadership), Some(limit)) =
            (&mut *self.role, report.lease_confirmation)
        {
            leadership.lease_demand_mut().confirm(slot, limit, log.term());
        }
        if let Some(demand) = report.lease_demand {
            let lease_confirmation = Some(confirmation(demand, report.group, log.membership()));
            let answer = MemberReport { lease_confirmation, ..empty };
            self.process.send(slot, PeerMessage::Report(answer));
        }
    }

    /// Discards the log and exits if a majority of the nodes have restarted without their logs, and
    /// are waiting to bootstrap a new epoch with this node.
    pub(super) fn give_up_if_outnumbered(&mut self, now: Instant) {
        let may_give_up = !self.member.replica.version().has_durable_log();
        let is_outnumbered = may_give_up && self.process.bootstrap.is_outnumbered(now);
        // Call `is_over` first, so that its timer also runs during the second that a leader needs
        // to notice that it has lost its majority.
        if self.member.epoch.is_over(is_outnumbered, now) && self.leader_slot().is_none() {
            mark!(OutnumberedMemberExits);
            self.end(Exit::Over, now);
        }
    }
}
