//! Messages between nodes.

use ticketing_lock_core::Owner;
use ticketing_raft_log::{Message, NodeId};

/// One message on a link. The handshake has identified the sender's slot and incarnation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// Leader to an admitted process: its node id.
    Admitted {
        /// The group id of the cluster.
        group: u64,
        node: NodeId,
        /// What its state directory records, before it has any locks. 0 from an earlier version.
        token_floor: u64,
    },
    /// Coordinator or founder to a fresh process: the cluster is bootstrapped with these processes.
    Commit {
        /// The round. It becomes the group id.
        round: u64,
        /// The process of every slot.
        incarnations: Vec<u64>,
        beginning: Beginning,
    },
    /// Member that was stopped and goes on in a new process: names the earlier ones. The first
    /// message on a link.
    GoesOn {
        /// The group id of the cluster.
        group: u64,
        node: NodeId,
        /// There is at least one.
        earlier: Lineage,
    },
    /// Fresh process to leader: asks for admission.
    Join,
    /// Coordinator to a fresh process: proposes to bootstrap the cluster.
    Prepare {
        round: u64,
        /// The process of every slot.
        incarnations: Vec<u64>,
        beginning: Beginning,
    },
    /// Fresh process to coordinator: agrees to this round and gives up all earlier ones.
    Promise { round: u64 },
    /// A Raft message.
    Raft {
        /// The group id of the cluster. Messages of another group are ignored.
        group: u64,
        /// The state of a snapshot is sent on its own connection.
        message: Message,
    },
    /// Member to a process that is no longer one: exit.
    Removed {
        /// The node id of that process.
        node: NodeId,
    },
    /// Member to every other one, regularly.
    Report(MemberReport),
    /// The sender's status.
    Status(PeerStatus),
}

/// The processes that have spoken for a member, one after another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lineage {
    /// The incarnations of the last ones, oldest first.
    pub(crate) named: Vec<u64>,
    /// How many came before these.
    pub(crate) omitted_count: u64,
}

/// How well a member would lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fitness {
    /// A sync and the round trip to the nearest majority. `None` if it hears no majority.
    pub(crate) commit_microseconds: Option<u32>,
    pub(crate) connection_count: u32,
    /// Whether it has sent clients away since its last report.
    pub(crate) is_redirecting: bool,
    /// Whether some wanted to release, renew or withdraw, and so have reached a leader before.
    pub(crate) redirects_holders: bool,
    /// Whether it has stepped down because no client reached it, and none has since.
    pub(crate) is_unreachable: bool,
    /// Whether it should not take over for speed alone, as after an operator's `step-down`.
    pub(crate) declines: bool,
    /// Whether it has lately stepped down because it was slow.
    pub(crate) was_slow: bool,
}

/// What the other members have to know about a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberReport {
    /// The group id of the cluster. Reports of another group are ignored.
    pub(crate) group: u64,
    pub node: NodeId,
    /// The floor for tokens with which the sender became a member. 0 below version 5.
    pub(crate) token_floor: u64,
    /// The slot of the leader, if known.
    pub(crate) leader_slot: Option<u8>,
    /// The latest checksum of the sender's state.
    pub checksum: Option<Checksum>,
    /// Requests that may hold a lock without a client. The leader ends them.
    pub(crate) orphans: Vec<Orphan>,
    /// A number to be sent back at once, to measure the round trip. 0 for none.
    pub(crate) question: u64,
    /// The question of an earlier report of the receiver. 0 for none.
    pub(crate) answer: u64,
    /// How much more memory the sender has for locks.
    pub(crate) room_bytes: Option<u64>,
    /// The size of its table at that time. A key counts once for every request with it.
    pub(crate) load: Option<u64>,
    /// Whether the sender cannot write its state directory. Only a report with a question says so.
    pub(crate) is_disk_failing: bool,
    /// Every report with a question has it, except those of release 0.1.2 and earlier ones.
    pub(crate) fitness: Option<Fitness>,
    /// Leader to member: what its state directory has to record.
    pub(crate) lease_demand: Option<LeaseLimit>,
    /// Member to leader: how much of that demand is recorded.
    pub(crate) lease_confirmation: Option<LeaseLimit>,
    /// Every report with a question has it, except those of release 0.1.1 and earlier ones.
    /// After 0.1.2, so does every answer.
    pub(crate) drain: Option<DrainReport>,
    /// The numbers by which nodes compare their settings. Only in a report with a question.
    pub(crate) settings: Box<[u32]>,
}

/// What an operator has asked for. The larger of two orders counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DrainOrder {
    pub(crate) number: u64,
    /// `false` before the first order, and for a drain that was cancelled.
    pub(crate) is_on: bool,
}

/// The last order that a node knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DrainReport {
    pub(crate) order: DrainOrder,
    /// Whether the node has had no lock and no entry under way at some time since it drains.
    pub(crate) was_idle: bool,
    /// The node's term. Release 0.1.2 names none.
    pub(crate) term: Option<u64>,
    /// Asks the leader of that term for the order after this one: to drain, or to cancel.
    pub(crate) requested: Option<bool>,
}

/// The longest lease, as a leader demands it of the state directories or a member confirms it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaseLimit {
    pub(crate) term: u64,
    /// Orders the demands of a term.
    pub(crate) number: u64,
    pub(crate) seconds: u8,
    /// Identifies the processes that have joined. 0 in a demand that may miss leases, and in the
    /// confirmation of a member whose directory is behind.
    pub(crate) joined: u64,
}

/// A request without a client: the reply could not be delivered, or the connection ended before the
/// request was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Orphan {
    pub(crate) owner: Owner,
    /// The token of its grant. 0 if it is not known whether the request was granted.
    pub(crate) token: u64,
}

/// A checksum over the effects of all entries up to a log index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checksum {
    /// Not 0.
    pub(crate) index: u64,
    pub history: u64,
}

/// How a cluster begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Beginning {
    /// Every token will be larger. 0 if the coordinator does not know this field.
    pub token_floor: u64,
    /// The longest lease that the last life of the identity may have granted. 0 in the first one.
    pub(crate) old_lease_seconds: u8,
    /// In the first life: a lease of this length outlasts those that another server or cluster has
    /// left in the state directories.
    pub(crate) foreign_lease_seconds: u8,
}

impl Beginning {
    /// Whether it is that of the identity's first epoch.
    pub(crate) const fn is_first(&self) -> bool {
        self.old_lease_seconds == 0
    }
}

/// What a process that is not a member tells the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FreshStatus {
    /// Whether it may bootstrap the first life of the identity.
    pub(crate) may_bootstrap: bool,
    /// Whether it may bootstrap a further one.
    pub(crate) may_begin_again: bool,
    /// What its state directory remembers of the cluster, if it does.
    pub record: Option<LifeRecord>,
    /// What it needs as [`Beginning::foreign_lease_seconds`]. `None` from a process of release
    /// 0.1.1 or earlier, which would not wait if it led first.
    pub(crate) foreign_lease_seconds: Option<u8>,
}

/// What a state directory remembers of the last life in which its slot had a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct LifeRecord {
    /// Every token granted is at most [`crate::limits::LIFE_TOKEN_COUNT_MAX`] above it. Not 0.
    pub token_floor: u64,
    pub leases: LeaseRecord,
}

/// The leases that the cluster has granted, as far as a state directory knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct LeaseRecord {
    /// Identifies the processes that had joined the cluster. 0 if the leases are not known.
    pub joined: u64,
    /// The longest lease that may still run.
    pub seconds_max: u8,
}

/// The status of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerStatus {
    /// Not a member.
    Fresh(FreshStatus),
    /// A member of the cluster.
    Member {
        /// The group id of the cluster.
        group: u64,
        node: NodeId,
        /// The slot of the leader, if known.
        leader_slot: Option<u8>,
    },
}
