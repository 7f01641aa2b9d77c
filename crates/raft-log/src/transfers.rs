//! Snapshots for peers whose next entries are no longer in the leader's log.

use crate::id::NodeId;
use crate::limits::{
    LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX, LOG_SIZE_BYTES_MAX, LOG_SIZE_PER_SNAPSHOT_SIZE,
};
use crate::membership::Membership;
use crate::message::SnapshotMeta;
use std::collections::BTreeSet;

/// Tracks the snapshot that a leader is making, and the peers that are catching up from a snapshot.
#[derive(Debug, Default)]
pub(crate) struct SnapshotTransfers {
    /// The snapshot that is being made, and the peers that it will be sent to.
    in_progress: Option<(SnapshotMeta, Vec<NodeId>)>,
    /// The peers for which a snapshot was started, and which haven't caught up yet.
    catching_up: BTreeSet<NodeId>,
    sent_membership: Membership,
    sent_size_bytes: usize,
}

impl SnapshotTransfers {
    pub(crate) const fn is_making(&self) -> bool {
        self.in_progress.is_some()
    }

    /// The index of the snapshot that is being made.
    pub(crate) fn index(&self) -> Option<u64> {
        self.in_progress.as_ref().map(|(meta, _)| meta.index)
    }

    pub(crate) fn begin(&mut self, meta: SnapshotMeta, receivers: Vec<NodeId>) {
        self.catching_up.extend(&receivers);
        self.in_progress = Some((meta, receivers));
    }

    /// Adds more receivers to the snapshot that is being made.
    pub(crate) fn add_receivers(&mut self, mut peers: Vec<NodeId>) {
        let Some((meta, receivers)) = &mut self.in_progress else { return };
        // A node that joined after the snapshot began isn't in the snapshot's membership, and so
        // can't install it. raft-rs will request a new snapshot after that node's next heartbeat
        // reply.
        peers.retain(|id| meta.membership.contains(*id) && !receivers.contains(id));
        self.catching_up.extend(&peers);
        receivers.extend(peers);
    }

    /// Gives up the snapshot that is being made.
    pub(crate) fn cancel(&mut self) {
        self.in_progress = None;
    }

    /// Records that the snapshot is complete and about to be sent. Returns its metadata and
    /// receivers.
    pub(crate) fn finish(&mut self, size_bytes: usize) -> Option<(SnapshotMeta, Vec<NodeId>)> {
        let (meta, receivers) = self.in_progress.take()?;
        self.sent_membership = meta.membership.clone();
        self.sent_size_bytes = size_bytes;
        Some((meta, receivers))
    }

    /// The membership of the last snapshot sent. It is kept here because the snapshot type of
    /// raft-rs has no field for the slots' generations.
    pub(crate) const fn sent_membership(&self) -> &Membership {
        &self.sent_membership
    }

    pub(crate) fn is_any_catching_up(&self) -> bool {
        !self.catching_up.is_empty()
    }

    /// Retains the catching-up peers for which `keeps` returns `true`. Its arguments are the peer's
    /// id, and whether the peer is waiting for the snapshot that is being made.
    pub(crate) fn retain_catching_up(&mut self, keeps: impl Fn(NodeId, bool) -> bool) {
        let waiting = self.in_progress.as_ref().map_or(&[][..], |(_, receivers)| receivers);
        self.catching_up.retain(|id| keeps(*id, waiting.contains(id)));
    }

    /// How large the log may grow for peers that lag. A peer that gets a snapshot also needs all
    /// entries that are appended until it has installed that snapshot.
    pub(crate) fn log_size_bytes_max(&self) -> usize {
        if self.is_making() {
            LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX
        } else if self.catching_up.is_empty() {
            LOG_SIZE_BYTES_MAX
        } else {
            let for_snapshot = LOG_SIZE_PER_SNAPSHOT_SIZE * self.sent_size_bytes;
            (LOG_SIZE_BYTES_MAX + for_snapshot).min(LOG_FOR_SNAPSHOT_SIZE_BYTES_MAX)
        }
    }
}
