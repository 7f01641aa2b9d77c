//! How a cluster without a majority can go on.

use super::slots::Slots;
use crate::cluster::node::replicated::Replicated;
use std::fmt;
use ticketing_lock_core::Instant;

/// What is ahead of a cluster in which a majority of the nodes does not answer or has no locks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outlook {
    /// The locks are lost, and enough state directories are left to begin again.
    BeginsAgain,
    /// The locks are lost, and these slots, a majority, have no state directory of the cluster.
    Over { lost: Vec<u8> },
    /// Too few nodes answer to know more.
    Unknown { has_directory: bool },
}

impl Replicated {
    /// The outlook, as far as the other nodes have told this one. An identity is over only if no
    /// silent node can change that.
    pub(crate) fn outlook(&self, now: Instant) -> Outlook {
        let settings = &self.settings.bootstrap;
        let (slot_count, has_directory) =
            (usize::from(settings.slot_count), settings.has_directory);
        let needed = slot_count / 2 + 1;
        let others = (0..settings.slot_count).filter(|slot| *slot != settings.slot);
        let answered_count =
            1 + others.filter_map(|slot| self.bootstrap.fresh_status(slot, now)).count();
        let lost = self.bootstrap.slots_without_record(now);
        if answered_count - usize::from(self.log.is_some()) < needed {
            Outlook::Unknown { has_directory }
        } else if answered_count - lost.len() >= needed {
            Outlook::BeginsAgain
        } else if lost.len() >= needed {
            Outlook::Over { lost }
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
            Self::Over { lost } => write!(
                f,
                "the locks are lost, and {} have no state directory (TICKETING_STATE_DIR) of this \
                 cluster, which most nodes need; start them with their own directories; if there \
                 are none, this identity is over: create a new one with `ticketing-server cluster \
                 new`",
                Slots(lost)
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
