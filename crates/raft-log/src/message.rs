//! Messages between nodes.

use crate::id::NodeId;
use crate::membership::{Membership, MembershipChange};
use bytes::Bytes;

/// A message from one node to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The sender's term. A message that requests or grants a pre-vote instead carries the term
    /// that the candidate would campaign for.
    pub term: u64,
    /// The content.
    pub body: Body,
}

/// The content of a message. Unless stated otherwise, `commit` is the sender's commit index.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Body {
    /// Leader to follower: appends entries after `previous_index`.
    Append {
        /// Index of the entry before the first one.
        previous_index: u64,
        /// The term of the entry at `previous_index`.
        previous_term: u64,
        commit: u64,
        entries: Vec<Entry>,
    },
    /// Follower to leader: the log matches the leader's up to `index`.
    Appended {
        /// The last matching index.
        index: u64,
        /// The commit index of the follower, or 0 if not reported, as in the reply to a snapshot.
        commit: u64,
    },
    /// Follower to leader: the entry at `previous_index` is missing or has another term.
    AppendRefused {
        /// The rejected index.
        index: u64,
        /// The index to try next.
        hint_index: u64,
        /// The term of the follower's entry at `hint_index`.
        hint_term: u64,
        commit: u64,
    },
    /// Leader to follower: the leader is alive.
    Heartbeat {
        /// The leader's commit index, or the follower's last matching index if that is lower.
        commit: u64,
        /// The index up to which no peer needs entries any more, so that they can be compacted. 0
        /// if unknown.
        unneeded: u64,
    },
    /// Follower to leader: reply to a heartbeat.
    HeartbeatReply { commit: u64 },
    /// Leader to follower: replaces the follower's state and log.
    Snapshot { meta: SnapshotMeta, data: Bytes },
    /// Leader to follower: start an election now, to take over leadership.
    TimeoutNow,
    /// Candidate to voter: requests a vote.
    Vote {
        kind: VoteKind,
        /// The last index in the candidate's log.
        last_index: u64,
        /// The term of the entry at `last_index`.
        last_term: u64,
        commit: u64,
        /// The term of the entry at the commit index.
        commit_term: u64,
    },
    /// Voter to candidate: reply to a vote request.
    VoteReply {
        kind: VoteKind,
        granted: bool,
        /// The voter's commit index, or 0 if it isn't reported. Only refusals report it.
        commit: u64,
        /// The term of the entry at `commit`, or 0 if `commit` is 0.
        commit_term: u64,
    },
}

/// Kinds of votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteKind {
    /// A pre-vote. Granting one changes neither the voter's term nor its vote.
    Pre,
    /// An ordinary vote, which follows a successful pre-vote.
    Real,
    /// A vote during a leadership transfer. Voters may grant it even if they still hear from the
    /// leader. The reply has the kind [`VoteKind::Real`].
    Transfer,
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The entry's index in the log. Never 0.
    pub index: u64,
    /// The term of the leader that proposed the entry.
    pub term: u64,
    /// The content.
    pub payload: Payload,
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// Input for the state machine. Empty in the first entry of a new leader.
    Data(Bytes),
    /// A change of the members.
    Membership(MembershipChange),
}

/// The position and the members of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotMeta {
    /// The last index in the snapshot.
    pub index: u64,
    /// The term of the last entry in the snapshot.
    pub term: u64,
    /// The members as of the snapshot's last entry.
    pub membership: Membership,
}
