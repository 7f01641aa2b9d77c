//! The replicated state machine.

use crate::error::SnapshotFault;
use crate::id::ProposalId;
use bytes::Bytes;

/// A committed entry.
#[derive(Clone, Copy, Debug)]
pub struct Applied<'a> {
    /// The index in the log.
    pub index: u64,
    /// The term of the leader that proposed the entry.
    pub term: u64,
    /// Set if this node proposed the entry and has been the leader ever since.
    pub proposal: Option<ProposalId>,
    /// Whether this node is in a later term. Such an entry may have been committed long ago.
    pub is_late: bool,
    /// The entry's payload.
    pub data: &'a [u8],
}

/// A state machine that is replicated by applying the same entries on every node.
pub trait StateMachine {
    /// A decoded snapshot.
    type Image;

    /// Applies an entry. Must not panic, whatever the entry contains.
    fn apply(&mut self, entry: Applied<'_>);

    /// Starts a snapshot of the current state. Drops one that is in progress.
    fn begin_snapshot(&mut self);

    /// Does a bounded part of the snapshot's work. Returns the snapshot when it is complete.
    /// Entries may be applied between calls.
    fn continue_snapshot(&mut self) -> Option<Bytes>;

    /// Validates and decodes a snapshot from a peer. Does not change the state.
    ///
    /// # Errors
    /// Returns [`SnapshotFault`] if the bytes are not a valid snapshot.
    fn decode(&self, snapshot: &[u8]) -> Result<Self::Image, SnapshotFault>;

    /// Replaces the state with a decoded snapshot.
    fn install(&mut self, image: Self::Image);
}
