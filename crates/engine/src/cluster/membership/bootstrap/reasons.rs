//! Finds out what keeps a process from becoming a member.

use super::Bootstrap;
use crate::cluster::membership::outlook::Outlook;
use crate::cluster::membership::slot_history::NEVER;
use crate::cluster::membership::waiting::WaitReason;
use ticketing_lock_core::Instant;

impl Bootstrap {
    /// Why this process is not a member yet.
    pub(crate) fn waiting(&self, now: Instant) -> WaitReason {
        let others = self.others();
        let absent: Vec<_> =
            others.clone().filter(|slot| self.status(*slot, now).is_none()).collect();
        let unlinked: Vec<_> = others.clone().filter(|slot| !self.is_linked(*slot)).collect();
        let lost = self.slots_without_permit(now);

        if let Some(slot) = self.member_to_ask(now) {
            if self.is_linked(slot) {
                WaitReason::Admission
            } else {
                WaitReason::NoLink(vec![slot])
            }
        } else if !absent.is_empty() {
            WaitReason::NoStatus { slots: absent, was_member: self.history.was_member }
        } else if !unlinked.is_empty() {
            WaitReason::NoLink(unlinked)
        } else if let Some(epoch_start) = self.epoch_start(now) {
            if epoch_start.is_first() {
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
        } else if self.history.was_member {
            WaitReason::WasMember
        } else {
            WaitReason::CannotBootstrap
        }
    }

    /// Whether the state directory belongs to another slot, so that any locks in it are unusable.
    pub(crate) fn has_unused_locks(&self) -> bool {
        self.history.next_epoch_from == NEVER
    }

    /// Assesses from the peers' statuses whether the cluster can recover. The outlook is unknown
    /// until a majority is known to have no log, because silent nodes may still have theirs.
    pub(crate) fn outlook(&self, now: Instant) -> Outlook {
        let needed = self.peers.len() / 2 + 1;
        let fresh_count = self.others().filter_map(|slot| self.fresh_status(slot, now)).count()
            + usize::from(self.member().is_none());
        let lost = self.slots_without_permit(now);
        if fresh_count < needed {
            Outlook::Unknown { has_directory: self.settings.has_directory }
        } else if fresh_count - lost.len() >= needed {
            Outlook::BeginsAgain
        } else {
            Outlook::Over { lost }
        }
    }

    /// The slots that are known to have neither a log nor a permit.
    fn slots_without_permit(&self, now: Instant) -> Vec<u8> {
        let has_none = |slot: &u8| match *slot == self.settings.slot {
            true => self.member().is_none() && self.permit_token_floor(now).is_none(),
            false => self
                .fresh_status(*slot, now)
                .is_some_and(|status| status.permit_token_floor.is_none()),
        };
        (0..self.settings.slot_count).filter(has_none).collect()
    }
}
