//! What happens in virtual time.

use crate::cluster::simulation::faults::ambushes::Stage;
use crate::peer::ids::{GroupId, Incarnation};
use ticketing_lock_core::SessionId;
use ticketing_raft_log::{Message, NodeId, SnapshotOutcome};

#[derive(Clone)]
pub(crate) enum Event {
    Timer {
        slot: u8,
        incarnation: Incarnation,
    },
    /// The task that proposes entries gets its turn.
    Propose {
        slot: u8,
        incarnation: Incarnation,
    },
    Client {
        client: usize,
    },
    /// Request bytes on a client's connection.
    Request {
        slot: u8,
        incarnation: Incarnation,
        client: usize,
        session: SessionId,
        bytes: Vec<u8>,
    },
    /// Reply bytes on a client's connection.
    Replies {
        slot: u8,
        incarnation: Incarnation,
        client: usize,
        session: SessionId,
        bytes: Vec<u8>,
    },
    Frames {
        epoch: u64,
        from: u8,
        incarnation: Incarnation,
        to: u8,
        bytes: Vec<u8>,
    },
    Snapshot {
        epoch: u64,
        from: u8,
        incarnation: Incarnation,
        group: GroupId,
        message: Box<Message>,
        /// How long the rest of the transfer takes. Frames overtake it, on their own connection.
        duration: u64,
    },
    SnapshotEnd {
        slot: u8,
        incarnation: Incarnation,
        to: NodeId,
        outcome: SnapshotOutcome,
    },
    PeerClosed {
        slot: u8,
        incarnation: Incarnation,
        peer: u8,
        peer_incarnation: Incarnation,
    },
    Connect {
        slot: u8,
    },
    Dial {
        from: u8,
        to: u8,
    },
    Fault,
    /// The operator looks for a lock to free.
    ForcedRelease,
    /// The next crash of a crash loop.
    CrashLoop {
        slot: u8,
        count_left: u8,
    },
    /// A fault that has waited for the slot's process to enter this stage.
    Ambush {
        slot: u8,
        stage: Stage,
    },
    /// The server notices that a client has closed its connection.
    Notice {
        slot: u8,
        incarnation: Incarnation,
        session: SessionId,
    },
    Resume {
        slot: u8,
        incarnation: Incarnation,
    },
    Heal {
        from: u8,
        to: u8,
    },
    /// The disk has done its job.
    Written {
        slot: u8,
        incarnation: Incarnation,
    },
    /// The faults of a disk end.
    Mend {
        slot: u8,
    },
    /// Checks whether a stopping process can end.
    Stop {
        slot: u8,
        incarnation: Incarnation,
    },
    /// A node is started again.
    Start {
        slot: u8,
    },
}

impl Event {
    /// The process that handles the event.
    pub(crate) fn target_process(&self) -> Option<(u8, Incarnation)> {
        match self {
            Self::Timer { slot, incarnation }
            | Self::Propose { slot, incarnation }
            | Self::Request { slot, incarnation, .. }
            | Self::SnapshotEnd { slot, incarnation, .. }
            | Self::PeerClosed { slot, incarnation, .. }
            | Self::Notice { slot, incarnation, .. }
            | Self::Written { slot, incarnation }
            | Self::Resume { slot, incarnation }
            | Self::Stop { slot, incarnation } => Some((*slot, *incarnation)),
            _ => None,
        }
    }
}
