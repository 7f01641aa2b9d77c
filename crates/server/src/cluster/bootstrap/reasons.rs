//! Finds out what keeps a process from becoming a member.

use super::Bootstrap;
use crate::cluster::waiting::WaitReason;
use ticketing_lock_core::Instant;

impl Bootstrap {
    /// Why this process is not a member yet.
    pub(crate) fn waiting(&self, now: Instant) -> WaitReason {
        let others = self.others();
        let absent: Vec<_> =
            others.clone().filter(|slot| self.status(*slot, now).is_none()).collect();
        let unlinked: Vec<_> = others.clone().filter(|slot| !self.is_linked(*slot)).collect();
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
        } else if let found @ 1.. = self.directory_count(now) {
            let needed = usize::from(self.settings.slot_count / 2 + 1);
            if found < needed {
                WaitReason::TooFewDirectories { found, needed }
            } else {
                WaitReason::BeginningSoon
            }
        } else if self.settings.was_member {
            WaitReason::WasMember
        } else if self.may_have_missed_bootstrap {
            WaitReason::MaybeBootstrapped
        } else {
            WaitReason::CannotBootstrap
        }
    }

    /// How many state directories remember the cluster.
    fn directory_count(&self, now: Instant) -> usize {
        let others = self.others().filter_map(|slot| self.fresh_status(slot, now));
        others.map(|status| status.record).chain([self.settings.record]).flatten().count()
    }
}
