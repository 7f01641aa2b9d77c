//! How a restarted node finds out that it has applied the entries that it missed. See "Catching up"
//! in the cluster protocol.
//!
//! Raft doesn't provide this, because a heartbeat's commit index is capped at the end of the
//! follower's own log. So the node reports a dummy orphaned request, for which the leader logs a
//! `Reclaim` command. Once the node has applied that entry, it also has all earlier ones.

use crate::cluster::log::orphans::Orphans;
use crate::peer::ids::Incarnation;
use crate::peer::message::Orphan;
use std::time::Duration;
use ticketing_lock_core::{Instant, Owner, SessionId};

/// If a catch-up round takes longer than this, another round follows, because the cluster may have
/// written many more entries in the meantime.
const LAST_ROUND_TIME_MAX: Duration = Duration::from_millis(500);
/// The limit on catch-up rounds. With a distant leader or a slow disk, every round may take longer
/// than [`LAST_ROUND_TIME_MAX`].
const ROUND_COUNT_MAX: u64 = 5;

/// One round of catching up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CatchUp {
    /// Distinguishes this process's catch-up entries from those of earlier processes and other
    /// nodes.
    incarnation: Incarnation,
    /// Counts from 1.
    round: u64,
    began: Instant,
}

impl CatchUp {
    pub(crate) const fn first_round(incarnation: Incarnation, now: Instant) -> Self {
        Self { incarnation, round: 1, began: now }
    }

    /// The dummy orphan to report in this round. Its token matches no grant, so reclaiming it is
    /// harmless.
    pub(crate) const fn orphan(self) -> Orphan {
        let session = SessionId::from_u64(self.incarnation.0);
        Orphan { owner: Owner { session, request_id: self.round }, token: u64::MAX }
    }

    pub(crate) fn is_round_over(self, orphans: &Orphans) -> bool {
        !orphans.contains(self.orphan())
    }

    /// Call this when the round is over. Returns `None` if the node counts as caught up, because
    /// this round was quick or was the last one allowed.
    pub(crate) fn next_round(self, now: Instant) -> Option<Self> {
        let was_slow = self.began.until(now) > LAST_ROUND_TIME_MAX;
        let next = Self { round: self.round + 1, began: now, ..self };
        (was_slow && self.round < ROUND_COUNT_MAX).then_some(next)
    }
}
