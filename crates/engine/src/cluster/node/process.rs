//! The state that a node has in every role, from the start of its process to the end.

use super::NodeSettings;
use super::events::{Events, Exit};
use super::outbox::Outbox;
use super::reports::Reports;
use crate::cluster::disk::journal::Journal;
use crate::cluster::drain::Drain;
use crate::cluster::drain::request::DrainRequest;
use crate::cluster::health::capacity::Capacity;
use crate::cluster::health::divergence::Checksums;
use crate::cluster::health::liveness::Liveness;
use crate::cluster::health::peers::Peers;
use crate::cluster::health::redirects::Redirects;
use crate::cluster::leader::hand_over::HandOver;
use crate::cluster::leader::policy::Policy;
use crate::cluster::log::versions::Versions;
use crate::cluster::membership::bootstrap::Bootstrap;
use crate::cluster::membership::lineage::Lineages;
use crate::cluster::membership::slot_history::SlotHistory;
use crate::cluster::membership::waiting::WaitReason;
use crate::peer::frames::Frames;
use crate::peer::message::PeerMessage;
use crate::requests::statistics::histogram::Histogram;
use ticketing_lock_core::Instant;
use ticketing_wire_codec::{Reply, Slot};

/// Whether a single server takes requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Service {
    Open,
    /// The disk is unresponsive or failing. New requests are refused, and admitted ones keep
    /// waiting.
    DiskOverdue,
    Stopped,
}

pub(super) struct Process {
    pub(super) settings: NodeSettings,
    pub(super) next_tick: Instant,
    pub(super) exit: Option<Exit>,
    pub(super) events: Events,
    /// Whether a durable single server is accepting requests. `None` in a cluster.
    pub(super) single: Option<Service>,
    /// `None` without a state directory.
    pub(super) journal: Option<Journal>,

    pub(super) bootstrap: Bootstrap,
    pub(super) lineages: Lineages,
    pub(super) versions: Versions,
    pub(super) peers: Peers,
    pub(super) reports: Reports,
    pub(super) outbox: Outbox,

    /// A hand-over outlasts the leadership, and a planned stop may begin in any role.
    pub(super) hand_over: HandOver,
    pub(super) policy: Policy,
    /// Whether commands have been queued since the node was last driven.
    pub(super) has_work: bool,
    /// Whether some sessions may be stalled, and must be woken once the node can handle requests
    /// again.
    pub(super) has_stalled: bool,

    pub(super) liveness: Liveness,
    pub(super) checksums: Checksums,
    pub(super) redirects: Redirects,
    pub(super) capacity: Capacity,
    pub(super) drain: Drain,
    /// The latest request from an operator to start or cancel a drain.
    pub(super) drain_request: Option<DrainRequest>,
    /// The commit latency of this node's entries, from proposing an entry to applying it.
    pub(super) commits: Histogram,
    pub(super) leader_change_count: u64,
}

impl Process {
    pub(super) fn new(settings: NodeSettings, history: SlotHistory, now: Instant) -> Self {
        let slot_count = settings.bootstrap.slot_count;
        Self {
            settings,
            next_tick: now,
            exit: None,
            events: Events::default(),
            single: (slot_count == 1).then_some(Service::Open),
            journal: None,
            bootstrap: Bootstrap::new(settings.bootstrap, history, now),
            lineages: Lineages::default(),
            versions: Versions::new(),
            peers: Peers::new(slot_count),
            reports: Reports::default(),
            outbox: Outbox::new(slot_count),
            hand_over: HandOver::default(),
            policy: Policy::default(),
            has_work: false,
            has_stalled: false,
            liveness: Liveness::new(slot_count, now),
            checksums: Checksums::default(),
            redirects: Redirects::default(),
            capacity: Capacity::new(),
            drain: Drain::new(settings.bootstrap.slot, slot_count),
            drain_request: None,
            commits: Histogram::default(),
            leader_change_count: 0,
        }
    }

    /// Whether this is a single server that has begun to stop.
    pub(super) fn is_stopping(&self) -> bool {
        self.single == Some(Service::Stopped)
    }

    /// Why the state directory cannot be written, if it cannot.
    pub(super) fn disk_fault(&self, now: Instant) -> Option<&str> {
        self.journal.as_ref()?.fault(now)
    }

    /// Whether outgoing frames are held back, because a new marker file or this process's first log
    /// record isn't durable yet.
    #[inline]
    pub(super) fn is_silent(&self) -> bool {
        self.journal.as_ref().is_some_and(Journal::is_silent)
    }

    pub(super) fn send(&mut self, slot: u8, message: PeerMessage) {
        self.outbox.send(slot, message, self.is_silent());
    }

    #[inline]
    pub(super) fn frames_size_bytes(&self, slot: u8) -> usize {
        if self.is_silent() { 0 } else { self.outbox.size_bytes(slot) }
    }

    pub(super) fn take_frames(&mut self, slot: u8, mut spare: Frames) -> Frames {
        spare.clear();
        if self.is_silent() { spare } else { self.outbox.take_frames(slot, spare) }
    }

    /// Records whether a leader is known, and whether all voters have been heard from.
    pub(super) fn update_liveness(&mut self, leader: Option<u8>, is_complete: bool, now: Instant) {
        // A node can't expect to have a leader while its outgoing messages are waiting for a disk
        // write, so don't count that time as leaderless.
        self.liveness.update(leader.is_some() || self.is_silent(), is_complete, now);
    }

    /// The `Leader` (`L`) reply that announces the leader. `None` on a single server.
    pub(super) fn announcement(&self, leader_slot: u8) -> Option<Reply> {
        self.single.is_none().then_some(Reply::Leader { leader: Slot::new(leader_slot) })
    }

    /// Why this process is not a member yet.
    pub(super) fn waiting(&self, now: Instant) -> WaitReason {
        let is_leaderless = self.liveness.is_leaderless(now);
        match self.bootstrap.waiting(now) {
            _ if is_leaderless && self.bootstrap.has_unused_locks() => WaitReason::SavedStateUnused,
            WaitReason::Admission if is_leaderless => {
                WaitReason::NoLeader(self.bootstrap.outlook(now))
            }
            reason => reason,
        }
    }
}
