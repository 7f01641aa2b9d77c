//! Log compaction: which entries a node keeps for its peers.

use super::{RaftLog, Role};
use crate::consensus::{Flow, Progress};
use crate::id::NodeId;
use crate::limits::{
    DROPPED_ENTRIES_MAX, ENTRY_SIZE_BYTES_MAX, LOG_KEPT_SIZE_BYTES, LOG_SIZE_BYTES_MAX,
};
use crate::machine::StateMachine;

/// After a snapshot, a peer counts as caught up once it is at most this many entries behind. Even
/// at their maximum size, these entries fit within the log's normal size limit.
const CAUGHT_UP_LAG_ENTRIES_MAX: u64 = 8;
const _: () =
    assert!(CAUGHT_UP_LAG_ENTRIES_MAX as usize * 2 * ENTRY_SIZE_BYTES_MAX <= LOG_SIZE_BYTES_MAX);

impl<M: StateMachine> RaftLog<M> {
    /// Drops old applied entries, keeping those that peers need as far as the size limit allows.
    pub(super) fn compact(&mut self) {
        if self.raft.log().size_bytes() <= LOG_KEPT_SIZE_BYTES {
            return;
        }

        self.update_catching_up();
        let size_max = self.snapshots.log_size_bytes_max();
        let needed = self.needed_index().min(self.snapshots.index().unwrap_or(u64::MAX));
        let applied = self.applied.min(self.durability.pinned().unwrap_or(u64::MAX));

        let log = self.raft.log_mut();
        for _ in 0..DROPPED_ENTRIES_MAX {
            let first = log.first();
            let size = log.size_bytes();
            let is_needed = first > needed && size <= size_max;
            if size <= LOG_KEPT_SIZE_BYTES || first > applied || is_needed {
                return;
            }
            log.compact(first);
        }
    }

    /// Stops tracking the snapshot receivers that have caught up, or for which the log is no longer
    /// kept.
    fn update_catching_up(&mut self) {
        if !self.snapshots.is_any_catching_up() {
            return;
        }

        let is_leader = self.role() == Role::Leader;
        let last = self.raft.last_index();
        let mut snapshots = std::mem::take(&mut self.snapshots);
        snapshots.retain_catching_up(|id, is_waiting| {
            let is_behind = |progress: Progress| {
                is_waiting
                    || progress.flow != Flow::Replicate
                    || progress.matched + CAUGHT_UP_LAG_ENTRIES_MAX < last
            };
            is_leader && self.keeps_log_for(id) && self.raft.progress(id).is_some_and(is_behind)
        });
        self.snapshots = snapshots;
    }

    /// Returns the index after which entries must be kept for lagging peers. A follower keeps the
    /// same entries as its leader, because it may have to send them as the next leader.
    pub(super) fn needed_index(&self) -> u64 {
        if self.role() != Role::Leader {
            return if self.unneeded == 0 { u64::MAX } else { self.unneeded };
        }
        let of = |(id, progress): (NodeId, Progress)| {
            let at = match progress.flow {
                Flow::Snapshot { index } => index,
                Flow::Probe | Flow::Replicate => progress.matched,
            };
            (id != self.id && self.keeps_log_for(id)).then_some(at)
        };
        self.raft.all_progress().filter_map(of).min().unwrap_or(u64::MAX)
    }

    /// Whether to keep the entries that a peer is missing. They are kept for an active peer, for a
    /// voter that may come back, and for a peer that is being sent a snapshot.
    ///
    /// A peer that is installing a large snapshot sends nothing for seconds, but then needs the
    /// entries after it. If the peer has died instead, the snapshot transfer will fail.
    fn keeps_log_for(&self, id: NodeId) -> bool {
        self.raft.progress(id).is_some_and(Progress::awaits_snapshot)
            || self.is_heard(id)
            || self.membership.is_voter(id) && self.membership.learner_in(id.slot()).is_none()
    }
}

#[cfg(test)]
mod tests;
