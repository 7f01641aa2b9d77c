//! Messages between nodes.

use super::ids::{GroupId, Incarnation};
use ticketing_lock_core::Owner;
use ticketing_raft_log::{Message, NodeId};

/// One message on a link. The handshake has identified the sender's slot and incarnation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// From the leader to a process that it has admitted: assigns the process its node id.
    Admitted {
        group: GroupId,
        node: NodeId,
        /// The token floor that the new member records in its state directory, before it has
        /// received any locks.
        token_floor: u64,
    },
    /// From the coordinator or a founder to a process that is not yet a member: the cluster has
    /// been bootstrapped with the listed processes.
    Commit {
        /// The bootstrap round, which becomes the group id.
        round: u64,
        /// The incarnation of each founding process, indexed by slot.
        incarnations: Vec<Incarnation>,
        epoch_start: EpochStart,
    },
    /// Announces that the sender has resumed an existing member after a restart. This is its first
    /// message on each link.
    Resumed {
        group: GroupId,
        node: NodeId,
        /// How many processes ran this member before the sender.
        restart_count: u64,
    },
    /// From a process that is not yet a member: asks for admission. Only the leader acts on it.
    Join,
    /// From the coordinator to a process that is not yet a member: proposes a bootstrap round.
    Prepare {
        round: u64,
        /// The incarnation of each proposed founder, indexed by slot.
        incarnations: Vec<Incarnation>,
        epoch_start: EpochStart,
    },
    /// The reply to `Prepare`: the sender agrees to this bootstrap round and abandons all earlier
    /// ones.
    Promise { round: u64 },
    /// A Raft message.
    Raft {
        /// The group id of the cluster. Messages of another group are ignored.
        group: GroupId,
        /// If this is a snapshot, it travels over a separate connection instead of the link.
        message: Message,
    },
    /// Tells a process that it is no longer a member and must exit.
    Removed {
        /// The node id of the removed process.
        node: NodeId,
    },
    /// Sent regularly by each member to all other members.
    Report(MemberReport),
    /// The sender's status.
    Status(PeerStatus),
}

/// How well a member would lead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fitness {
    /// The member's estimated commit time: one disk sync plus the round trip to its nearest
    /// majority. `None` if it has no measurements for a working majority.
    pub(crate) commit_microseconds: Option<u32>,
    pub(crate) connection_count: u32,
    /// Whether the member has redirected requests, or refused them as unavailable, since its last
    /// periodic report.
    pub(crate) is_redirecting: bool,
    /// Whether any redirected or refused request was a release, renewal or withdrawal, which
    /// suggests that its client has reached a leader before.
    pub(crate) redirects_holders: bool,
    /// Whether the member stepped down because no client could reach it, and has had no client
    /// since.
    pub(crate) is_unreachable: bool,
    /// Whether the member declines to take over from a slow leader, because an operator has
    /// recently made it step down.
    pub(crate) declines: bool,
    /// Whether the member has recently stepped down because it was slow.
    pub(crate) was_slow: bool,
}

/// What the other members have to know about a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberReport {
    /// The group id of the cluster. A report from another group is used to decide which of the two
    /// groups has to give way.
    pub(crate) group: GroupId,
    pub node: NodeId,
    /// The token floor with which the sender became a member.
    pub(crate) token_floor: u64,
    /// The slot of the leader, if known.
    pub(crate) leader_slot: Option<u8>,
    /// The latest checksum of the sender's state.
    pub checksum: Option<Checksum>,
    /// Requests that may hold a lock without a client. The leader revokes or withdraws them.
    pub(crate) orphans: Vec<Orphan>,
    /// A ping value that the receiver immediately echoes in `answer`, to measure the round trip.
    /// 0 for none.
    pub(crate) question: u64,
    /// Echoes the `question` of a report that the receiver sent earlier. 0 for none.
    pub(crate) answer: u64,
    /// How much more memory the sender has for locks.
    pub(crate) room_bytes: Option<u64>,
    /// The size of the sender's lock table, in storage nodes, when it measured `room_bytes`. Each
    /// grant or waiter takes at least one node per key. Learners don't report this.
    pub(crate) load: Option<u64>,
    /// Whether the sender cannot write its state directory. Only set in reports with a `question`.
    pub(crate) is_disk_failing: bool,
    /// How well the sender would lead. Present in every report with a `question`.
    pub(crate) fitness: Option<Fitness>,
    /// The sender's drain state. Present in every report with a `question` or an `answer`.
    pub(crate) drain: Option<DrainReport>,
    /// One value or hash per setting, so that nodes can detect differing settings. Empty unless the
    /// report has a `question`.
    pub(crate) settings: Box<[u32]>,
}

impl MemberReport {
    /// Whether this is a periodic report. Other reports only have the fields that they are about.
    pub(crate) const fn is_periodic(&self) -> bool {
        self.question > 0
    }

    /// A report that only identifies its sender.
    pub(crate) fn empty(group: GroupId, node: NodeId) -> Self {
        Self {
            group,
            node,
            token_floor: 0,
            leader_slot: None,
            checksum: None,
            orphans: Vec::new(),
            question: 0,
            answer: 0,
            room_bytes: None,
            load: None,
            is_disk_failing: false,
            fitness: None,
            drain: None,
            settings: Box::default(),
        }
    }
}

/// An operator's order to begin or cancel a drain. Of two orders, the one that compares greater
/// wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DrainOrder {
    pub(crate) number: u64,
    /// `false` before the first order, and for a drain that was cancelled.
    pub(crate) is_on: bool,
}

/// A node's drain state, including the latest drain order that it knows of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DrainReport {
    pub(crate) order: DrainOrder,
    /// Whether, at some point during this drain, the node had no locks and no pending log entries.
    pub(crate) was_idle: bool,
    /// The node's Raft term. `None` in the report that a draining node sends when a link opens.
    pub(crate) term: Option<u64>,
    /// Asks the leader of `term` to issue the next order: `true` to drain, or `false` to cancel.
    pub(crate) requested: Option<bool>,
}

/// A request without a client, typically because the reply could not be delivered, or the
/// connection ended before the request was decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Orphan {
    pub(crate) owner: Owner,
    /// The fencing token of the request's grant. 0 if it is unknown whether the request was
    /// granted.
    pub(crate) token: u64,
}

/// A checksum over the effects of all entries up to a log index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checksum {
    /// The index of the last log entry covered. Never 0.
    pub(crate) index: u64,
    pub history: u64,
}

/// The parameters with which a cluster starts an epoch, agreed during the bootstrap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EpochStart {
    /// The epoch's fencing tokens start above this. A member that joins later stores the newest
    /// token at its admission instead.
    pub token_floor: u64,
    /// The longest lease that the previous epoch may have granted. 0 in the first epoch.
    pub(crate) old_lease_seconds: u8,
    /// A lease long enough to outlast any that another server or cluster has left in the state
    /// directories. Only used in the first epoch.
    pub(crate) foreign_lease_seconds: u8,
}

impl EpochStart {
    /// Whether this starts the cluster identity's first epoch.
    pub(crate) const fn is_first(&self) -> bool {
        self.old_lease_seconds == 0
    }
}

/// What a process that is not a member tells the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct FreshStatus {
    /// Whether the process may bootstrap the cluster identity's first epoch.
    pub(crate) may_bootstrap: bool,
    /// Whether the process is ready to take part in bootstrapping a later epoch. This doesn't imply
    /// that it has a recovery permit.
    pub(crate) may_begin_again: bool,
    /// The token floor of the process's recovery permit, while that is valid. Never 0. A forced
    /// recovery assumes that no token of the last epoch exceeds it by more than
    /// [`crate::limits::EPOCH_TOKEN_COUNT_MAX`].
    pub(crate) permit_token_floor: Option<u64>,
    /// The minimum that the process requires for [`EpochStart::foreign_lease_seconds`].
    pub(crate) foreign_lease_seconds: u8,
}

/// The status of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerStatus {
    /// Not a member.
    Fresh(FreshStatus),
    /// A member of the cluster.
    Member {
        group: GroupId,
        node: NodeId,
        /// The slot of the leader, if known.
        leader_slot: Option<u8>,
    },
}
