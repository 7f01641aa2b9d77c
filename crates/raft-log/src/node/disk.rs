//! The persistence methods of [`RaftLog`]: the caller takes writes, and reports when they are
//! durable.

use super::{Output, RaftLog, Role};
use crate::convert;
use crate::durability::{Durability, Position, Write};
use crate::id::NodeId;
use crate::machine::StateMachine;
use crate::message::SnapshotMeta;
use raft::Storage;
use raft::eraftpb::HardState;
use std::time::Duration;

impl<M: StateMachine> RaftLog<M> {
    /// Enables persistence on a newly created node. The caller must make sure that the node's
    /// current state is on disk before it sends any message.
    ///
    /// A joining node needs no writes until its first snapshot. If it stops before then, its id is
    /// never used again.
    #[must_use]
    pub fn on_disk(mut self) -> Self {
        let HardState { term, vote, commit, .. } = self.raft.hard_state();
        self.durability =
            Durability::on_disk(Position { term, vote, commit, ..Default::default() });
        self
    }

    /// Whether there are changes to persist, so that [`RaftLog::take_write`] should be called.
    pub const fn wants_write(&self) -> bool {
        self.durability.wants_write()
    }

    /// Returns the changes since the previous write. That write must have finished.
    pub fn take_write(&mut self) -> Write {
        let first_index = self.durability.take();
        self.write_from(first_index.unwrap_or(u64::MAX))
    }

    /// Returns a write with all entries after the pinned index, and unpins that index. The disk
    /// must have the snapshot for the index. This write supersedes an earlier one that failed.
    pub fn take_write_after_pin(&mut self) -> Write {
        self.durability.take();
        let index = self.durability.unpin().expect("a snapshot for the disk pins its index");
        self.write_from(index + 1)
    }

    fn write_from(&self, first_index: u64) -> Write {
        let entries = self.raft.log().entries_from(first_index).cloned();
        let convert = |entry| convert::entry_from_raft(entry).expect("checked when it was added");
        Write {
            term: self.term(),
            vote: NodeId::from_u64(self.raft.hard_state().vote),
            commit: self.raft.committed_index(),
            entries: entries.map(convert).collect(),
        }
    }

    /// Reports that the last write is durable.
    pub fn written(&mut self, machine: &mut M, out: &mut Output) {
        self.durability.finish(&mut out.messages);
        self.raft.report_persisted(self.durability.persisted_ready());
        self.advance_apply();
        self.run_until_idle(machine, out);
    }

    /// Whether every entry is on disk. While this is `false`, the caller should batch its
    /// proposals, since they would have to wait for the next write anyway.
    pub fn is_written(&self) -> bool {
        self.raft.persisted_index() >= self.raft.log().last()
    }

    /// Whether an applied membership change isn't yet recorded as committed on disk, so that the
    /// node would restart with the previous members.
    pub const fn is_change_unwritten(&self) -> bool {
        self.durability.is_change_unwritten()
    }

    /// Sets how long the node has been waiting for its disk.
    pub const fn set_disk_delay(&mut self, delay: Duration) {
        self.durability.set_delay(delay);
    }

    /// Whether a snapshot for a peer is being made. The state machine makes one at a time.
    pub const fn is_making_snapshot(&self) -> bool {
        self.snapshots.is_making()
    }

    /// Whether a snapshot for a peer is being made or sent, and so takes memory.
    pub fn has_snapshot_for_peer(&self) -> bool {
        let mut peers = self.raft.all_progress();
        self.is_making_snapshot()
            || self.role() == Role::Leader && peers.any(|(_, progress)| progress.awaits_snapshot())
    }

    /// Pins the applied index so that the caller can write a snapshot to disk, and returns that
    /// snapshot's metadata. While the index is pinned, later entries aren't compacted, and no
    /// snapshot is started for a peer.
    pub fn pin(&mut self) -> SnapshotMeta {
        self.durability.pin(self.applied);
        self.applied_meta()
    }

    /// Undoes [`RaftLog::pin`] after the caller has abandoned its snapshot.
    pub const fn unpin(&mut self) {
        self.durability.unpin();
    }

    pub(super) fn applied_meta(&self) -> SnapshotMeta {
        let term = self.raft.log().term(self.applied).expect("the term of the applied index");
        SnapshotMeta { index: self.applied, term, membership: self.membership.clone() }
    }

    /// Whether the last installed snapshot is not on disk yet. In that state, raft-rs panics if it
    /// is told that the snapshot is applied, or if it starts an election.
    pub(super) fn is_installing(&self) -> bool {
        self.raft.persisted_index() < self.applied
    }

    pub(super) fn advance_apply(&mut self) {
        if !self.is_installing() {
            self.raft.report_applied();
        }
    }

    /// Whether this node may start an election: its disk is neither stalled nor still writing an
    /// installed snapshot.
    pub(super) fn may_campaign(&self) -> bool {
        !self.is_installing() && !self.durability.is_stalled()
    }

    /// Returns whether this node is a leader whose disk has lagged behind a follower for too long,
    /// which keeps clients waiting. Call this once per tick.
    pub(super) fn disk_lags(&mut self) -> bool {
        let persisted = self.raft.persisted_index();
        let is_ahead =
            |id: &NodeId| self.raft.progress(*id).is_some_and(|peer| peer.matched > persisted);
        let is_follower_ahead =
            self.role() == Role::Leader && self.membership.voters.iter().any(is_ahead);
        self.durability.lags(is_follower_ahead)
    }
}
