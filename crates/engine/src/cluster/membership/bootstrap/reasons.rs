//! Finds out what keeps a process from becoming a member.

use super::{Bootstrap, NEVER};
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
            WaitReason::NoStatus { slots: absent, was_member: self.past.was_member }
        } else if !unlinked.is_empty() {
            WaitReason::NoLink(unlinked)
        } else if let Some(beginning) = self.beginning(now) {
            if beginning.is_first() {
                WaitReason::Bootstrapping
            } else {
                WaitReason::BeginningAgain
            }
        } else if 2 * lost.len() < usize::from(self.settings.slot_count) {
            WaitReason::BeginningSoon
        } else if self.may_have_missed_bootstrap {
            WaitReason::MaybeBootstrapped
        } else if lost.len() < usize::from(self.settings.slot_count) {
            WaitReason::TooFewDirectories { lost }
        } else if self.past.was_member {
            WaitReason::WasMember
        } else {
            WaitReason::CannotBootstrap
        }
    }

    /// Whether the state directory has locks that this process cannot use.
    pub(crate) fn has_unused_locks(&self) -> bool {
        self.past.again_from == NEVER
    }

    /// The slots that are known to have neither a log nor a permit.
    pub(crate) fn slots_without_record(&self, now: Instant) -> Vec<u8> {
        let has_none = |slot: &u8| match *slot == self.settings.slot {
            true => self.member().is_none() && self.record(now).is_none(),
            false => self.fresh_status(*slot, now).is_some_and(|status| status.record.is_none()),
        };
        (0..self.settings.slot_count).filter(has_none).collect()
    }
}
