//! The state that a process only has once it is a member.

use super::epoch::Epoch;
use crate::cluster::log::old_leases::OldLeases;
use crate::cluster::log::replica::Replica;
use bytes::Bytes;
use ticketing_lock_core::Instant;
use ticketing_raft_log::{
    Event, MembershipChange, Message, NodeId, Output, ProposalId, ProposeError, RaftLog,
    SnapshotMeta, SnapshotOutcome, StepFault,
};

/// A member's log, the lock table that it computes from that log, and its epoch.
///
/// Any input to the log may apply entries, whose leases must count from the current time. All such
/// calls need the private output, so they have to go through the methods here, which take the time.
/// [`RaftLog`] documents the methods of the same name.
pub(crate) struct Member {
    pub(crate) log: RaftLog<Replica>,
    pub(crate) replica: Replica,
    pub(crate) epoch: Epoch,
    out: Output,
}

impl Member {
    pub(crate) fn new(log: RaftLog<Replica>, replica: Replica, epoch: Epoch) -> Self {
        Self { log, replica, epoch, out: Output::default() }
    }

    /// The highest fencing token that this member knows of, or the epoch's token floor if that is
    /// higher.
    pub(crate) fn token_floor(&self) -> u64 {
        self.epoch.epoch_start().token_floor.max(self.replica.table().token_last())
    }

    pub(crate) fn old_leases(&self, now: Instant) -> Option<OldLeases> {
        self.epoch.old_leases(self.replica.table(), now)
    }

    pub(crate) fn is_voter(&self) -> bool {
        self.log.membership().is_voter(self.log.id())
    }

    pub(crate) fn tick(&mut self, now: Instant) {
        self.log.tick(self.replica.at(now), &mut self.out);
    }

    pub(crate) fn step(&mut self, message: Message, now: Instant) -> Result<(), StepFault> {
        self.log.step(message, self.replica.at(now), &mut self.out)
    }

    pub(crate) fn written(&mut self, now: Instant) {
        self.log.written(self.replica.at(now), &mut self.out);
    }

    /// Reports a closed link for every member in the slot.
    pub(crate) fn link_closed(&mut self, slot: u8, now: Instant) {
        let members = self.log.membership();
        let all = [&members.voters[..], &members.learners].concat();
        for peer in all.into_iter().filter(|peer| peer.slot() == slot) {
            self.log.link_closed(peer, self.replica.at(now), &mut self.out);
        }
    }

    pub(crate) fn snapshot_sent(&mut self, to: NodeId, outcome: SnapshotOutcome, now: Instant) {
        self.log.snapshot_sent(to, outcome, self.replica.at(now), &mut self.out);
    }

    pub(crate) fn lead_alone(&mut self, now: Instant) {
        self.log.lead_alone(self.replica.at(now), &mut self.out);
    }

    pub(crate) fn hand_over(&mut self, now: Instant) -> Option<NodeId> {
        self.log.hand_over(self.replica.at(now), &mut self.out)
    }

    pub(crate) fn propose(
        &mut self,
        entry: Bytes,
        now: Instant,
    ) -> Result<ProposalId, ProposeError> {
        self.log.propose(entry, self.replica.at(now), &mut self.out)
    }

    pub(crate) fn admit(&mut self, slot: u8, now: Instant) -> Result<ProposalId, ProposeError> {
        self.log.admit(slot, self.replica.at(now), &mut self.out).map(|(proposal, _)| proposal)
    }

    pub(crate) fn propose_change(
        &mut self,
        change: MembershipChange,
        now: Instant,
    ) -> Result<ProposalId, ProposeError> {
        self.log.propose_change(change, self.replica.at(now), &mut self.out)
    }

    /// Takes a snapshot that has just been installed, and still has to be written to disk.
    pub(crate) const fn take_installed(&mut self) -> Option<(SnapshotMeta, Bytes)> {
        self.out.installed.take()
    }

    /// Whether the node has taken everything that applied entries and changes of role have
    /// produced. Messages don't count, because sending them later is safe.
    #[cfg(test)]
    pub(crate) fn is_output_handled(&self) -> bool {
        self.out.events.is_empty() && self.out.installed.is_none() && !self.replica.has_output()
    }

    pub(crate) fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.out.events)
    }

    pub(crate) fn take_messages(&mut self) -> impl Iterator<Item = Message> {
        self.out.messages.drain(..)
    }
}
