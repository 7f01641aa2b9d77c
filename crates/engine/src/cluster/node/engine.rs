//! The cluster-specific calls of the engine.

use super::replicated::{Exit, PeerViolation, Replicated};
use crate::cluster::disk::journal::Journal;
use crate::cluster::disk::{Job, Outcome};
use crate::cluster::health::status::NodeStatus;
use crate::peer::hello::PeerProcess;
use crate::peer::message::PeerMessage;
use crate::requests::locks::Inspect;
use crate::requests::{Clients, Engine};
use ticketing_lock_core::{Instant, LockTable};
use ticketing_raft_log::{Message, NodeId, RaftLog, SnapshotOutcome};

impl Inspect for Replicated {
    fn table(&self) -> &LockTable {
        &self.replica.table
    }

    fn recorded_clients(&self) -> Option<&Clients> {
        Some(&self.replica.clients)
    }
}

#[doc(hidden)]
impl Engine<Replicated> {
    /// Notes that a peer has opened its link to this node.
    pub fn peer_connected(&mut self, slot: u8, incarnation: u64) {
        self.locks.peer_connected(slot, incarnation);
    }

    /// Notes that the link to or from a peer is closed.
    pub fn peer_closed(&mut self, slot: u8, incarnation: u64, now: Instant) {
        self.locks.peer_closed(&mut self.sessions, slot, incarnation, now);
    }

    /// Handles a message from a peer.
    pub fn peer_message(
        &mut self,
        slot: u8,
        incarnation: u64,
        message: PeerMessage,
        now: Instant,
    ) -> Result<(), PeerViolation> {
        self.locks.peer_message(&mut self.sessions, slot, incarnation, message, now)
    }

    /// Notes that the link to a slot leads to this process, or is closed. Frames for a slot without
    /// a link are dropped: Raft retransmits what is still needed.
    pub fn set_link(&mut self, slot: u8, process: Option<PeerProcess>) {
        self.locks.set_link(slot, process);
    }

    /// Reports the outcome of a snapshot transfer.
    pub fn snapshot_sent(&mut self, to: NodeId, outcome: SnapshotOutcome, now: Instant) {
        self.locks.snapshot_sent(&mut self.sessions, to, outcome, now);
    }

    /// Whether [`Self::propose`] is due.
    pub const fn has_proposals(&self) -> bool {
        self.locks.has_work
    }

    /// Proposes what turns and deadlines have asked for. The caller lets the other connections that
    /// have input take their turns first, so that one entry has all their requests.
    pub fn propose(&mut self, now: Instant) {
        self.locks.drive(&mut self.sessions, now);
    }

    /// Takes the frames to be sent to a slot. The next ones use the memory of `spare`.
    pub fn take_frames(&mut self, slot: u8, spare: Vec<u8>) -> Vec<u8> {
        self.locks.take_frames(slot, spare)
    }

    /// The size of the frames that wait to be sent to a slot.
    pub fn frames_size_bytes(&self, slot: u8) -> usize {
        self.locks.frames_size_bytes(slot)
    }

    pub fn has_snapshots(&self) -> bool {
        !self.locks.snapshots.is_empty()
    }

    /// Takes the snapshots to be sent, each with its group.
    pub fn take_snapshots(&mut self) -> Vec<(u64, Message)> {
        self.locks.take_snapshots()
    }

    /// Why the process has to exit, if it has to.
    pub fn exit(&self) -> Option<Exit> {
        self.locks.exit()
    }

    /// The group and this process's node id, once it is a member.
    pub fn member(&self) -> Option<(u64, NodeId)> {
        self.locks.bootstrap.member()
    }

    /// Whether [`Self::take_job`] is due.
    #[inline]
    pub fn has_job(&self) -> bool {
        let Replicated { journal, log, .. } = &self.locks;
        journal.as_ref().is_some_and(|journal| journal.has_job(log.as_ref()))
    }

    /// Takes the next job for the state directory. [`Self::finish_job`] has to follow.
    pub fn take_job(&mut self, now: Instant) -> Option<Job> {
        let Replicated { journal, log, replica, .. } = &mut self.locks;
        journal.as_mut()?.take_job(log.as_mut(), replica, now)
    }

    /// Reports the result of a job, or its error in words for the operator.
    pub fn finish_job(&mut self, job: Job, result: Result<Outcome, String>, now: Instant) {
        let Replicated { journal, log, replica, out, .. } = &mut self.locks;
        let journal = journal.as_mut().expect("it gave the job");
        replica.now = now;
        if journal.finish((job, result), log.as_mut(), replica, now)
            && let Some(log) = log
        {
            log.written(replica, out);
        }
        self.propose(now);
    }

    /// Lets the state directory have all that this process knows, before it ends. Has to be called
    /// until it returns `true`.
    pub fn close_directory(&mut self, now: Instant) -> bool {
        // Connections that the stop has ended may have given grants back.
        self.propose(now);
        let Replicated { journal: Some(journal), log, replica, .. } = &mut self.locks else {
            return true;
        };
        journal.close(log.as_mut(), replica);
        journal.tick(log.as_mut(), replica, now);
        journal.is_closed(log.as_ref())
    }

    /// Starts to hand leadership over, for a planned stop.
    pub fn begin_hand_over(&mut self, now: Instant) {
        self.locks.begin_hand_over(&mut self.sessions, now);
    }

    /// Whether a planned stop can proceed.
    pub fn is_handed_over(&self, now: Instant) -> bool {
        self.locks.is_handed_over(now)
    }

    pub fn status(&self, now: Instant) -> NodeStatus {
        let log = self.locks.log.as_ref().map(|log| log.status());
        let waiting = log.is_none().then(|| self.locks.waiting(now));
        let table = &self.locks.replica.table;
        // The time until old leases are over is itself a lock.
        let own_count = usize::from(self.locks.replica.has_old_leases);
        let differing = log.as_ref().map(|log| self.locks.checksums.differing(log.id).collect());
        let in_flight_count = self.locks.leadership.as_ref().map_or(0, |own| own.in_flight.len());
        NodeStatus {
            slot: self.locks.settings.bootstrap.slot,
            slot_count: self.locks.settings.bootstrap.slot_count,
            log,
            silent: self.locks.absent_voters().collect(),
            waiting,
            no_leader: self.locks.no_leader(now),
            missing: self.locks.missing(now),
            old_leases: self.locks.old_leases(now),
            disk_fault: self.locks.disk_fault(now).map(str::to_owned),
            syncs: self.locks.journal.as_ref().map(Journal::syncs),
            is_change_unwritten: self.locks.log.as_ref().is_some_and(RaftLog::is_change_unwritten),
            failing_disks: self.locks.survey.failing_disks.iter().copied().collect(),
            key_count: table.key_count() - own_count,
            grant_count: table.grant_count() - own_count,
            waiter_count: table.waiter_count(),
            checksum: table.history(),
            differing: differing.unwrap_or_default(),
            followed: self.locks.replica.followed,
            commits: self.locks.commits,
            pending_count: self.locks.pending.len() + in_flight_count,
            leader_change_count: self.locks.leader_change_count,
        }
    }
}
