//! Errors of the replicated log.

use core::fmt;

/// Why a peer's message was rejected. The log did not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum StepFault {
    /// The message is addressed to another node, or claims to come from this node.
    Addressee,
    /// The commit index is beyond the end of this node's log.
    Commit,
    /// The entries are not consecutive, or have invalid terms.
    Entries,
    /// An index or a term is invalid.
    Position,
    /// The sender is no longer a member, usually because a newer process has taken over its slot.
    /// The sender should be told, so that it exits.
    SenderRemoved,
    /// The message is a reply from a sender that, as far as this node knows, was never a member.
    SenderUnknown,
    /// The snapshot is invalid.
    Snapshot,
}

impl StepFault {
    /// Whether the message is a protocol violation. If so, the caller should close the connection.
    pub const fn is_violation(self) -> bool {
        !matches!(self, Self::Addressee | Self::SenderRemoved | Self::SenderUnknown)
    }
}

impl fmt::Display for StepFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Addressee => "message for another node",
            Self::Commit => "commit index beyond this node's log",
            Self::Entries => "entries out of order or with impossible terms",
            Self::Position => "index or term out of range",
            Self::SenderRemoved => "a newer process has taken over the sender's slot",
            Self::SenderUnknown => "reply from a node that is not a member",
            Self::Snapshot => "invalid snapshot",
        })
    }
}

impl core::error::Error for StepFault {}

/// Why a proposal was refused. The log did not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProposeError {
    /// Too much data is uncommitted, or a leadership transfer is in progress.
    Busy,
    /// The change of members is not allowed.
    Membership(MembershipFault),
    /// This node is not the leader.
    NotLeader,
    /// The entry is larger than [`crate::limits::ENTRY_SIZE_BYTES_MAX`].
    TooLarge,
}

impl fmt::Display for ProposeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Busy => f.write_str(
                "too many entries are uncommitted, or a leadership transfer is in progress",
            ),
            Self::Membership(fault) => write!(f, "membership change refused: {fault}"),
            Self::NotLeader => f.write_str("this node is not the leader"),
            Self::TooLarge => f.write_str("entry larger than the limit"),
        }
    }
}

impl core::error::Error for ProposeError {}

/// Why a membership is invalid or does not allow a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MembershipFault {
    /// The generation was already assigned, or no id is available for the slot.
    GenerationUsed,
    /// A voter is being replaced (joint consensus), so no other change is allowed.
    Joint,
    /// `LeaveJoint` was requested, but no voter is being replaced.
    NotJoint,
    /// The node is not a learner.
    NotLearner,
    /// The node to replace is not the voter in the learner's slot.
    NotVoter,
    /// An earlier change hasn't been applied, or a new leader has yet to apply the entries that it
    /// inherited.
    Pending,
    /// The change would remove the leader.
    RemovesLeader,
    /// The lists of members are inconsistent.
    Shape,
    /// The slot already has a learner.
    SlotTaken,
}

impl fmt::Display for MembershipFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::GenerationUsed => "the generation was already assigned",
            Self::Joint => "a replacement is in progress",
            Self::NotJoint => "no replacement is in progress",
            Self::NotLearner => "the node is not a learner",
            Self::NotVoter => "the node to replace is not a voter of that slot",
            Self::Pending => "an earlier change has not been applied",
            Self::RemovesLeader => "the leader cannot replace itself",
            Self::Shape => "the lists of members are inconsistent",
            Self::SlotTaken => "the slot already has a learner",
        })
    }
}

impl core::error::Error for MembershipFault {}

/// A node's saved state is inconsistent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavedFault;

impl fmt::Display for SavedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("not the state of a member")
    }
}

impl core::error::Error for SavedFault {}

/// The bytes are not a valid snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotFault;

impl fmt::Display for SnapshotFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("not a valid snapshot")
    }
}

impl core::error::Error for SnapshotFault {}
