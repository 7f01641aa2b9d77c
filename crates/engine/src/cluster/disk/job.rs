//! The jobs that a node hands to its disk thread, and their outcomes.

use super::marker::{Marker, SavedMember};
use super::record::{Record, Snapshot};
use bytes::Bytes;

/// A unit of disk work that ends with a sync. It can be retried after an error.
#[derive(Clone, Debug)]
pub struct Job(pub(super) Step);

#[derive(Clone, Debug)]
pub(super) enum Step {
    /// Writes the marker (the node's metadata file) without a reference to a log. This abandons the
    /// current log, if there is one.
    Marker(Marker),
    /// Writes a part of the next snapshot. Records can be written between two parts.
    Piece { offset: u64, bytes: Bytes },
    /// Appends a record to the log. If `checks_directory` is set, the store first checks that its
    /// files haven't been moved, deleted or truncated.
    Record { record: Record, checks_directory: bool },
    /// Switches to the other log file, which starts from the snapshot that the preceding `Piece`
    /// steps wrote. If there is no log yet, this creates one for `member`.
    Switch { record: Record, snapshot: Snapshot, data: Bytes, member: SavedMember },
}

/// The result of a job that has not failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done {
        /// Whether the log has grown enough for a snapshot.
        wants_snapshot: bool,
        /// Whether the log has grown so large that a snapshot must start, even if another one is
        /// still being sent to a peer.
        is_snapshot_overdue: bool,
    },
    /// The directory was moved or emptied, or a file was truncated. The job was not done, and the
    /// log has been abandoned.
    Moved,
    /// The record does not fit into its log file, which cannot grow. Nothing of it was written.
    NoSpace,
}
