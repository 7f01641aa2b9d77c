//! What the caller and a node tell each other about its disk.

use super::{Output, RaftLog, Role};
use crate::convert;
use crate::durability::{Durability, Position, Write};
use crate::id::NodeId;
use crate::machine::StateMachine;
use crate::message::SnapshotMeta;
use raft::{ProgressState, Storage};
use std::time::Duration;

impl<M: StateMachine> RaftLog<M> {
    /// Makes a new node wait for a disk, which has the node's present state or gets it before any
    /// message is sent. A node that joins needs its disk only from its first snapshot on: if it
    /// ends before that, its id is not used again.
    #[must_use]
    pub fn on_disk(mut self) -> Self {
        let raft::eraftpb::HardState { term, vote, commit, .. } = self.raft.raft.hard_state();
        self.durability =
            Durability::on_disk(Position { term, vote, commit, ..Default::default() });
        self
    }

    /// Whether [`RaftLog::take_write`] is due.
    pub const fn wants_write(&self) -> bool {
        self.durability.wants_write()
    }

    /// Returns what has changed since the last write, which must have ended.
    pub fn take_write(&mut self) -> Write {
        let first_index = self.durability.take();
        self.write_from(first_index.unwrap_or(u64::MAX))
    }

    /// Returns all that follows the pinned index, for a disk that has a snapshot of that state.
    /// This replaces a write that has failed, and ends the pin.
    pub fn take_write_after_pin(&mut self) -> Write {
        self.durability.take();
        let index = self.durability.unpin().expect("a snapshot for the disk pins its index");
        self.write_from(index + 1)
    }

    fn write_from(&self, first_index: u64) -> Write {
        let raft = &self.raft.raft;
        let entries = self.raft.store().entries_from(first_index).cloned();
        let convert = |entry| convert::entry_from_raft(entry).expect("checked when it was added");
        Write {
            term: raft.term,
            vote: NodeId::from_u64(raft.vote),
            commit: raft.raft_log.committed,
            entries: entries.map(convert).collect(),
        }
    }

    /// Reports that the last write is durable.
    pub fn written(&mut self, machine: &mut M, out: &mut Output) {
        self.durability.finish(&mut out.messages);
        self.raft.on_persist_ready(self.durability.persisted_ready());
        self.advance_apply();
        self.run_until_idle(machine, out);
    }

    /// Whether the disk has every entry. Entries that are proposed before that wait for a further
    /// write anyway, so the caller does better to collect them.
    pub fn is_written(&self) -> bool {
        self.raft.raft.raft_log.persisted >= self.raft.store().last()
    }

    /// Whether the node would have other members after a restart.
    pub const fn is_change_unwritten(&self) -> bool {
        self.durability.is_change_unwritten()
    }

    /// Sets how long the disk has not answered.
    pub const fn set_disk_delay(&mut self, delay: Duration) {
        self.durability.set_delay(delay);
    }

    /// Whether a snapshot for a peer is being made. The state machine makes one at a time.
    pub const fn is_making_snapshot(&self) -> bool {
        self.snapshots.is_making()
    }

    /// Whether a snapshot for a peer is being made or sent, and so takes memory.
    pub fn has_snapshot_for_peer(&self) -> bool {
        let mut peers = self.raft.raft.prs().iter();
        self.is_making_snapshot()
            || self.role() == Role::Leader
                && peers.any(|(_, progress)| progress.state == ProgressState::Snapshot)
    }

    /// Describes the applied state, of which the caller makes a snapshot for its disk. Until the
    /// pin ends, the later entries are kept, and no snapshot for a peer begins.
    pub fn pin(&mut self) -> SnapshotMeta {
        self.durability.pin(self.applied);
        self.applied_meta()
    }

    /// Ends the pin of a snapshot that was given up.
    pub const fn unpin(&mut self) {
        self.durability.unpin();
    }

    pub(super) fn applied_meta(&self) -> SnapshotMeta {
        let term = self.raft.store().term(self.applied).expect("the term of the applied index");
        SnapshotMeta { index: self.applied, term, membership: self.membership.clone() }
    }

    /// Whether the disk lacks the snapshot that was installed last. raft-rs panics if it is told
    /// that the snapshot is applied, or if it starts an election.
    pub(super) fn is_installing(&self) -> bool {
        self.raft.raft.raft_log.persisted < self.applied
    }

    pub(super) fn advance_apply(&mut self) {
        if !self.is_installing() {
            self.raft.advance_apply();
        }
    }

    /// Whether the disk allows this node to become the leader.
    pub(super) fn may_campaign(&self) -> bool {
        !self.is_installing() && !self.durability.is_stalled()
    }

    /// Counts a tick. Returns whether this node leads, and its disk keeps its clients waiting.
    pub(super) fn disk_lags(&mut self) -> bool {
        let raft = &self.raft.raft;
        let is_ahead = |id: &NodeId| {
            raft.prs().get(id.get()).is_some_and(|peer| peer.matched > raft.raft_log.persisted)
        };
        let is_follower_ahead =
            self.role() == Role::Leader && self.membership.voters.iter().any(is_ahead);
        self.durability.lags(is_follower_ahead)
    }
}
