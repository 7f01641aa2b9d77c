//! Finds out what keeps a process from becoming a member.

use super::Bootstrap;
use crate::cluster::membership::waiting::WaitReason;
use ticketing_lock_core::Instant;

impl Bootstrap {
    /// Why this process is not a member yet.
    pub(crate) fn waiting(&self, now: Instant) -> WaitReason {
        let others = self.others();
        let absent: Vec<_> =
            others.clone().filter(|slot| self.status(*slot, now).is_none()).collect();
        let unlinked: Vec<_> = others.clone().filter(|slot| !self.is_linked(*slot)).collect();
        let lost = self.slots_without_record(now);
        if let Some(slot) = self.member_to_ask(now) {
            if self.is_linked(slot) {
                WaitReason::Admission
            } else {
                WaitReason::NoLink(vec![slot])
            }
        } else if !absent.is_empty() {
            WaitReason::NoStatus { slots: absent, was_member: self.settings.was_member }
        } else if !unlinked.is_empty() {
            WaitReason::NoLink(unlinked)
        } else if let Some(beginning) = self.beginning(now) {
            let is_first = beginning.old_lease_seconds == 0;
            if is_first { WaitReason::Bootstrapping } else { WaitReason::BeginningAgain }
        } else if 2 * lost.len() < usize::from(self.settings.slot_count) {
            WaitReason::BeginningSoon
        } else if self.may_have_missed_bootstrap {
            WaitReason::MaybeBootstrapped
        } else if lost.len() < usize::from(self.settings.slot_count) {
            WaitReason::TooFewDirectories { lost }
        } else if self.settings.was_member {
            WaitReason::WasMember
        } else {
            WaitReason::CannotBootstrap
        }
    }

    /// The slots that are known to have no state directory that remembers the cluster.
    pub(crate) fn slots_without_record(&self, now: Instant) -> Vec<u8> {
        let own = &self.settings;
        let has_record =
            if self.member().is_some() { own.has_directory } else { own.record.is_some() };
        let has_none = |slot: &u8| match *slot == own.slot {
            true => !has_record,
            false => self.fresh_status(*slot, now).is_some_and(|status| status.record.is_none()),
        };
        (0..own.slot_count).filter(has_none).collect()
    }
}
