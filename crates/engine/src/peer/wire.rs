//! Protocol Buffers payloads, whose field numbers must never change. See "Frames" in the cluster
//! protocol.

use bytes::Bytes;

/// Frame types.
pub mod kind {
    pub(crate) const ADMITTED: u8 = 1;
    pub(crate) const COMMIT: u8 = 2;
    pub(crate) const JOIN: u8 = 3;
    pub(crate) const PREPARE: u8 = 4;
    pub(crate) const PROMISE: u8 = 5;
    pub(crate) const RAFT: u8 = 6;
    pub(crate) const REMOVED: u8 = 7;
    pub(crate) const STATUS: u8 = 8;
    pub const SNAPSHOT_HEAD: u8 = 9;
    pub const SNAPSHOT_CHUNK: u8 = 10;
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Admitted {
    #[prost(fixed64, tag = "1")]
    pub(crate) group: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) node: u64,
    #[prost(fixed64, tag = "3")]
    pub(crate) token_floor: u64,
}

/// The payload of `Commit` and `Prepare`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct BootstrapRound {
    #[prost(fixed64, tag = "1")]
    pub(crate) round: u64,
    #[prost(fixed64, repeated, tag = "2")]
    pub(crate) incarnations: Vec<u64>,
    #[prost(fixed64, tag = "3")]
    pub(crate) token_floor: u64,
    #[prost(uint32, tag = "4")]
    pub(crate) old_lease_seconds: u32,
    #[prost(uint32, tag = "5")]
    pub(crate) foreign_lease_seconds: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Promise {
    #[prost(fixed64, tag = "1")]
    pub(crate) round: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Removed {
    #[prost(uint64, tag = "1")]
    pub(crate) node: u64,
}

/// The status of a process. `node` is 0 if the process is not a member.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Status {
    #[prost(bool, tag = "1")]
    pub(crate) may_bootstrap: bool,
    #[prost(fixed64, tag = "2")]
    pub(crate) group: u64,
    #[prost(uint64, tag = "3")]
    pub node: u64,
    #[prost(uint32, optional, tag = "4")]
    pub(crate) leader_slot: Option<u32>,
    /// A single 0 if the sender announces that it has resumed a member, and otherwise empty.
    #[prost(fixed64, repeated, tag = "5")]
    pub(crate) resumed: Vec<u64>,
    #[prost(bool, tag = "6")]
    pub(crate) may_begin_again: bool,
    /// The token floor of a non-member's recovery permit, or of a reporting member's epoch. 0 if
    /// there is none.
    #[prost(fixed64, tag = "7")]
    pub token_floor: u64,
    #[prost(message, optional, tag = "8")]
    pub(crate) report: Option<Report>,
    // Fields 9 and 10 are reserved.
    /// Twice the number of processes that ran a resumed member before the sender.
    #[prost(uint64, tag = "11")]
    pub(crate) doubled_restart_count: u64,
    #[prost(uint32, tag = "12")]
    pub(crate) foreign_lease_seconds: u32,
}

/// What a member adds to its status for the other members.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Report {
    /// The log index of the checksum in `history`, or 0 if there is no checksum.
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(fixed64, tag = "2")]
    pub(crate) history: u64,
    #[prost(message, repeated, tag = "3")]
    pub(crate) orphans: Vec<Orphan>,
    #[prost(fixed64, tag = "4")]
    pub(crate) question: u64,
    #[prost(fixed64, tag = "5")]
    pub(crate) answer: u64,
    #[prost(uint64, optional, tag = "6")]
    pub(crate) room_bytes: Option<u64>,
    // Fields 7 to 9 are reserved.
    #[prost(bool, tag = "10")]
    pub(crate) is_disk_failing: bool,
    #[prost(uint64, optional, tag = "11")]
    pub(crate) load: Option<u64>,
    #[prost(message, optional, tag = "12")]
    pub(crate) drain: Option<Drain>,
    #[prost(fixed32, repeated, tag = "13")]
    pub(crate) settings: Vec<u32>,
    #[prost(message, optional, tag = "14")]
    pub(crate) fitness: Option<Fitness>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct Fitness {
    #[prost(uint32, optional, tag = "1")]
    pub(crate) commit_microseconds: Option<u32>,
    #[prost(uint32, tag = "2")]
    pub(crate) connection_count: u32,
    #[prost(bool, tag = "3")]
    pub(crate) is_redirecting: bool,
    #[prost(bool, tag = "4")]
    pub(crate) is_unreachable: bool,
    #[prost(bool, tag = "5")]
    pub(crate) declines: bool,
    #[prost(bool, tag = "6")]
    pub(crate) was_slow: bool,
    #[prost(bool, tag = "7")]
    pub(crate) redirects_holders: bool,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct Drain {
    #[prost(uint64, tag = "1")]
    pub(crate) number: u64,
    #[prost(bool, tag = "2")]
    pub(crate) is_on: bool,
    #[prost(bool, tag = "3")]
    pub(crate) was_idle: bool,
    #[prost(uint64, optional, tag = "4")]
    pub(crate) term: Option<u64>,
    #[prost(bool, optional, tag = "5")]
    pub(crate) requested: Option<bool>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub(crate) struct Orphan {
    #[prost(fixed64, tag = "1")]
    pub(crate) session: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) request_id: u64,
    #[prost(fixed64, tag = "3")]
    pub(crate) token: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Raft {
    #[prost(fixed64, tag = "1")]
    pub(crate) group: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) from: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) to: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) term: u64,
    #[prost(oneof = "Body", tags = "5, 6, 7, 8, 9, 10, 11, 12")]
    pub(crate) body: Option<Body>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum Body {
    #[prost(message, tag = "5")]
    Append(Append),
    #[prost(message, tag = "6")]
    Appended(Appended),
    #[prost(message, tag = "7")]
    AppendRefused(AppendRefused),
    #[prost(message, tag = "8")]
    Heartbeat(Heartbeat),
    #[prost(message, tag = "9")]
    HeartbeatReply(CommitOnly),
    #[prost(message, tag = "10")]
    TimeoutNow(Empty),
    #[prost(message, tag = "11")]
    Vote(Vote),
    #[prost(message, tag = "12")]
    VoteReply(VoteReply),
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Append {
    #[prost(uint64, tag = "1")]
    pub(crate) previous_index: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) previous_term: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) commit: u64,
    #[prost(message, repeated, tag = "4")]
    pub(crate) entries: Vec<Entry>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Entry {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) term: u64,
    /// Empty if there is a membership change.
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) data: Bytes,
    #[prost(message, optional, tag = "4")]
    pub(crate) change: Option<Change>,
}

/// A membership change. `kind` is 1 to add learner `new`, 2 to leave the joint configuration, 3 to
/// remove learner `old`, or 4 to replace `old` with `new`.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Change {
    #[prost(uint32, tag = "1")]
    pub(crate) kind: u32,
    #[prost(uint64, tag = "2")]
    pub(crate) old: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) new: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Appended {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) commit: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct AppendRefused {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) hint_index: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) hint_term: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) commit: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Heartbeat {
    #[prost(uint64, tag = "1")]
    pub(crate) commit: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) unneeded: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct CommitOnly {
    #[prost(uint64, tag = "1")]
    pub(crate) commit: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Empty {}

/// A vote request. `kind` is 1 for a pre-vote, 2 for a vote, or 3 for a leadership transfer.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Vote {
    #[prost(uint32, tag = "1")]
    pub(crate) kind: u32,
    #[prost(uint64, tag = "2")]
    pub(crate) last_index: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) last_term: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) commit: u64,
    #[prost(uint64, tag = "5")]
    pub(crate) commit_term: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct VoteReply {
    #[prost(uint32, tag = "1")]
    pub(crate) kind: u32,
    #[prost(bool, tag = "2")]
    pub(crate) granted: bool,
    #[prost(uint64, tag = "3")]
    pub(crate) commit: u64,
    #[prost(uint64, tag = "4")]
    pub(crate) commit_term: u64,
}

/// The first frame of a snapshot connection.
#[derive(Clone, PartialEq, prost::Message)]
pub struct SnapshotHead {
    #[prost(fixed64, tag = "1")]
    pub(crate) group: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) from: u64,
    #[prost(uint64, tag = "3")]
    pub to: u64,
    #[prost(uint64, tag = "4")]
    pub term: u64,
    #[prost(uint64, tag = "5")]
    pub(crate) index: u64,
    #[prost(uint64, tag = "6")]
    pub(crate) index_term: u64,
    #[prost(uint64, repeated, tag = "7")]
    pub(crate) voters: Vec<u64>,
    #[prost(uint64, repeated, tag = "8")]
    pub outgoing: Vec<u64>,
    #[prost(uint64, repeated, tag = "9")]
    pub(crate) learners: Vec<u64>,
    #[prost(uint32, repeated, tag = "10")]
    pub(crate) generations: Vec<u32>,
    #[prost(uint64, tag = "11")]
    pub size: u64,
}
