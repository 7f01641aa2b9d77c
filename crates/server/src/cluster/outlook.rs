//! How a cluster without a majority can go on.

use super::replicated::Replicated;
use std::fmt;
use ticketing_lock_core::Instant;

/// What is ahead of a cluster in which a majority of the nodes does not answer or has no locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outlook {
    /// The locks are lost, and enough state directories are left to begin again.
    BeginsAgain,
    /// The locks are lost, and too few state directories are left.
    Over { found: usize, needed: usize },
    /// Too few nodes answer to know more.
    Unknown { has_directory: bool },
}

impl Replicated {
    /// The outlook, as far as the other nodes have told this one. An identity is over only if no
    /// silent node can change that.
    pub(super) fn outlook(&self, now: Instant) -> Outlook {
        let settings = &self.settings.bootstrap;
        let (slot_count, has_directory) =
            (usize::from(settings.slot_count), settings.has_directory);
        let needed = slot_count / 2 + 1;
        let is_member = self.log.is_some();
        let others = (0..settings.slot_count).filter(|slot| *slot != settings.slot);
        let fresh: Vec<_> =
            others.filter_map(|slot| self.bootstrap.fresh_status(slot, now)).collect();
        let is_counted = if is_member { has_directory } else { settings.record.is_some() };
        let found =
            usize::from(is_counted) + fresh.iter().filter(|status| status.record.is_some()).count();
        let unknown_count = slot_count - 1 - fresh.len();
        if fresh.len() + usize::from(!is_member) < needed {
            Outlook::Unknown { has_directory }
        } else if found >= needed {
            Outlook::BeginsAgain
        } else if found + unknown_count < needed {
            Outlook::Over { found, needed }
        } else {
            Outlook::Unknown { has_directory }
        }
    }
}

impl fmt::Display for Outlook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BeginsAgain => f.write_str(
                "the locks are lost, and the cluster begins again by itself once all nodes run; a \
                 node that has survived the crash stops with exit code 3: start it again",
            ),
            Self::Over { found, needed } => write!(
                f,
                "the locks are lost, and only {found} of the needed {needed} state directories \
                 (TICKETING_STATE_DIR) are left; start the nodes with their own directories; if \
                 there are none, this identity is over: create a new one with `ticketing-server \
                 cluster new`"
            ),
            Self::Unknown { has_directory: true } => f.write_str(
                "check the network, and start every node that does not run, with its own \
                 TICKETING_STATE_DIR (an empty one for a lost machine); the cluster then goes on \
                 by itself, after a crash once the old leases are over",
            ),
            Self::Unknown { has_directory: false } => f.write_str(
                "check the network, and start every node that does not run; if a majority has \
                 crashed, the locks are lost, and the cluster cannot begin again without state \
                 directories",
            ),
        }
    }
}
