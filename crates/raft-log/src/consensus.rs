//! The only access to a running node of raft-rs.
//!
//! raft-rs makes most of its state public, but promises little about it. [`Consensus`] keeps that
//! state private, so its methods are all that this crate reads or changes there. The tests of this
//! module check what we assume of raft-rs. If you rely on anything else, add a test for it.

use crate::convert;
use crate::error::ProposeError;
use crate::id::NodeId;
use crate::limits::{
    APPEND_SIZE_BYTES_MAX, APPENDS_IN_FLIGHT_MAX, ELECTION_TICKS_MAX, ELECTION_TICKS_MIN,
    HEARTBEAT_TICKS, UNCOMMITTED_SIZE_BYTES_MAX,
};
use crate::membership::MembershipChange;
use crate::message::Message;
use crate::storage::Log;
use bytes::Bytes;
use raft::eraftpb as pb;
use raft::{INVALID_ID, ProgressState, RawNode, Ready, SnapshotStatus, StateRole};

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Requests votes.
    Candidate,
    /// Follows a leader, or waits for one.
    Follower,
    /// Accepts proposals and replicates them.
    Leader,
    /// Receives the log, but does not vote.
    Learner,
}

/// The result of sending a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotOutcome {
    /// The peer has received the whole snapshot.
    Sent,
    /// Sending failed. The snapshot should be sent again.
    Failed,
}

/// What a leader knows about a member's log. Meaningless on other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Progress {
    /// The last index that the member is known to have, or 0.
    pub(crate) matched: u64,
    pub(crate) flow: Flow,
}

/// How a leader is sending its log to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Flow {
    /// One append at a time, to find out where the member's log ends.
    Probe,
    /// Appends follow each other without waiting for replies.
    Replicate,
    /// No appends, because the snapshot at `index` is on its way.
    Snapshot { index: u64 },
}

impl Progress {
    fn of(progress: &raft::Progress) -> Self {
        let flow = match progress.state {
            ProgressState::Probe => Flow::Probe,
            ProgressState::Replicate => Flow::Replicate,
            ProgressState::Snapshot => Flow::Snapshot { index: progress.pending_snapshot },
        };
        Self { matched: progress.matched, flow }
    }

    pub(crate) const fn awaits_snapshot(self) -> bool {
        matches!(self.flow, Flow::Snapshot { .. })
    }
}

/// A node of raft-rs, with its log in memory.
pub(crate) struct Consensus {
    node: RawNode<Log>,
}

impl Consensus {
    /// Creates a follower whose state machine already reflects the entries up to `applied`.
    pub(crate) fn new(id: NodeId, log: Log, applied: u64) -> Self {
        let config = raft::Config {
            id: id.get(),
            election_tick: ELECTION_TICKS_MIN,
            min_election_tick: ELECTION_TICKS_MIN,
            max_election_tick: ELECTION_TICKS_MAX,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied,
            max_size_per_msg: APPEND_SIZE_BYTES_MAX,
            max_inflight_msgs: APPENDS_IN_FLIGHT_MAX,
            check_quorum: true,
            pre_vote: true,
            // Don't broadcast each new commit index, which would double the number of messages.
            // Followers learn it from the next append or heartbeat.
            skip_bcast_commit: true,
            max_uncommitted_size: UNCOMMITTED_SIZE_BYTES_MAX,
            ..raft::Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        Self { node: RawNode::new(&config, log, &logger).expect("the configuration is constant") }
    }

    pub(crate) fn tick(&mut self) {
        self.node.tick();
    }

    /// Handles a peer's message. raft-rs may panic unless it has passed [`crate::check::check`].
    pub(crate) fn step(&mut self, message: Message) {
        // The error can be ignored: it only means that raft-rs dropped a reply from a non-member.
        let _ = self.node.step(convert::to_raft(message));
    }

    // Terms and elections

    pub(crate) fn term(&self) -> u64 {
        self.node.raft.term
    }

    /// Returns the term, the vote and the commit index, whether or not they are on disk.
    pub(crate) fn hard_state(&self) -> pb::HardState {
        self.node.raft.hard_state()
    }

    pub(crate) fn role(&self) -> Role {
        match self.node.raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
            StateRole::Follower if self.is_electable() => Role::Follower,
            StateRole::Follower => Role::Learner,
        }
    }

    /// Whether this node is a voter. During a replacement, the outgoing voters count too.
    pub(crate) fn is_electable(&self) -> bool {
        self.node.raft.promotable()
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        NodeId::from_u64(self.node.raft.leader_id)
    }

    /// Forgets the leader until its next message, so that this node answers requests for votes at
    /// once. The node keeps its term, its vote and its election timer.
    pub(crate) fn forget_leader(&mut self) {
        self.node.raft.leader_id = INVALID_ID;
    }

    /// Returns the ticks since the election timer was last reset.
    pub(crate) fn election_elapsed_ticks(&self) -> usize {
        self.node.raft.election_elapsed
    }

    /// Sets the election timeout, until raft-rs draws a random one for a new term or role. It must
    /// be at least [`ELECTION_TICKS_MIN`] and less than [`ELECTION_TICKS_MAX`].
    pub(crate) fn set_election_timeout(&mut self, ticks: usize) {
        self.node.raft.set_randomized_election_timeout(ticks);
    }

    /// Starts an election with a pre-vote, unless a committed membership change is unapplied.
    pub(crate) fn campaign(&mut self) {
        // raft-rs returns no error, even if it starts no election.
        let _ = self.node.campaign();
    }

    /// Whether this node is a candidate that has passed its pre-vote, and that no voter has
    /// rejected since.
    pub(crate) fn awaits_votes(&self) -> bool {
        let (_, refused_count, _) = self.node.raft.prs().tally_votes();
        self.node.raft.state == StateRole::Candidate && refused_count == 0
    }

    /// Makes a leader a follower in the same term. No `Ready` may be outstanding.
    pub(crate) fn step_down(&mut self) {
        self.node.raft.become_follower(self.term(), INVALID_ID);
    }

    // Leadership transfers

    pub(crate) fn start_transfer(&mut self, target: NodeId) {
        self.node.transfer_leader(target.get());
    }

    pub(crate) fn transfer_target(&self) -> Option<NodeId> {
        self.node.raft.lead_transferee.and_then(NodeId::from_u64)
    }

    pub(crate) fn abort_transfer(&mut self) {
        self.node.raft.abort_leader_transfer();
    }

    // Proposals

    /// Appends an entry at the end of the log. Only for a leader.
    pub(crate) fn propose(&mut self, data: Bytes) -> Result<(), ProposeError> {
        // `RawNode::propose` takes a `Vec`, for which the data would have to be copied.
        let entry = pb::Entry { data, ..pb::Entry::default() };
        let mut message = pb::Message::default();
        message.set_msg_type(pb::MessageType::MsgPropose);
        message.from = self.node.raft.id;
        message.set_entries(vec![entry].into());
        self.node.step(message).map_err(|_| ProposeError::Busy)
    }

    /// Appends a membership change at the end of the log. Only for a leader without a pending
    /// change, because raft-rs would append an empty entry instead and report success.
    pub(crate) fn propose_change(&mut self, change: MembershipChange) -> Result<(), ProposeError> {
        self.node
            .propose_conf_change(convert::encode_change(change), convert::conf_change(change))
            .map_err(|_| ProposeError::Busy)
    }

    /// Whether this leader's log may contain an unapplied membership change.
    pub(crate) fn has_pending_change(&self) -> bool {
        self.node.raft.has_pending_conf()
    }

    /// Applies a committed change that [`crate::Membership::after`] allows.
    pub(crate) fn apply_change(&mut self, change: MembershipChange) {
        self.node
            .apply_conf_change(&convert::conf_change(change))
            .expect("raft-rs allows what Membership::after allows");
    }

    // The log

    /// Returns the stored entries. Those of the next `Ready` aren't among them yet.
    pub(crate) fn log(&self) -> &Log {
        self.node.store()
    }

    pub(crate) fn log_mut(&mut self) -> &mut Log {
        self.node.mut_store()
    }

    /// Returns the last index, including the entries of the next `Ready`.
    pub(crate) fn last_index(&self) -> u64 {
        self.node.raft.raft_log.last_index()
    }

    pub(crate) fn committed_index(&self) -> u64 {
        self.node.raft.raft_log.committed
    }

    /// Returns the index up to which the log is on disk, according to [`Self::report_persisted`].
    pub(crate) fn persisted_index(&self) -> u64 {
        self.node.raft.raft_log.persisted
    }

    // Replication

    /// Returns `None` if `id` is not a member.
    pub(crate) fn progress(&self, id: NodeId) -> Option<Progress> {
        self.node.raft.prs().get(id.get()).map(Progress::of)
    }

    /// Returns the progress of all members, including this node.
    pub(crate) fn all_progress(&self) -> impl Iterator<Item = (NodeId, Progress)> {
        let members = self.node.raft.prs().iter();
        members.filter_map(|(id, progress)| Some((NodeId::from_u64(*id)?, Progress::of(progress))))
    }

    /// Counts a peer as active, as if it had just replied. A leader forgets this at every election
    /// timeout, and sends snapshots only to active peers.
    pub(crate) fn mark_active(&mut self, peer: NodeId) {
        if let Some(progress) = self.node.raft.mut_prs().get_mut(peer.get()) {
            progress.recent_active = true;
        }
    }

    /// Sends a peer its next entries, or the log's snapshot if they have been compacted.
    pub(crate) fn send_append(&mut self, peer: NodeId) {
        // raft-rs panics if the peer isn't a member.
        if self.progress(peer).is_some() {
            self.node.raft.send_append(peer.get());
        }
    }

    pub(crate) fn report_unreachable(&mut self, peer: NodeId) {
        self.node.report_unreachable(peer.get());
    }

    pub(crate) fn report_snapshot(&mut self, peer: NodeId, outcome: SnapshotOutcome) {
        let status = match outcome {
            SnapshotOutcome::Sent => SnapshotStatus::Finish,
            SnapshotOutcome::Failed => SnapshotStatus::Failure,
        };
        self.node.report_snapshot(peer.get(), status);
    }

    // Output

    /// Whether there are messages to take, or anything for a `Ready`.
    pub(crate) fn has_ready(&self) -> bool {
        self.node.has_ready()
    }

    /// Takes the messages to send, even those that depend on state that isn't on disk yet.
    ///
    /// This needs no `Ready`. raft-rs keeps a record of each `Ready` until it is persisted, so
    /// heartbeats would otherwise fill memory while the disk hangs.
    pub(crate) fn take_messages(&mut self) -> Vec<pb::Message> {
        std::mem::take(&mut self.node.raft.msgs)
    }

    /// Returns the changes to store and the entries to apply. Call [`Self::take_messages`] first,
    /// or the messages will end up in the `Ready`.
    pub(crate) fn ready(&mut self) -> Ready {
        self.node.ready()
    }

    /// Reports that the snapshot and the entries of `ready` are in [`Self::log`].
    pub(crate) fn report_stored(&mut self, ready: Ready) {
        self.node.advance_append_async(ready);
    }

    /// Reports that every `Ready` up to this number is on disk.
    pub(crate) fn report_persisted(&mut self, ready_number: u64) {
        self.node.on_persist_ready(ready_number);
    }

    /// Reports that the snapshot and the committed entries of every `Ready` so far are applied.
    /// raft-rs panics if that snapshot hasn't been reported as persisted.
    pub(crate) fn report_applied(&mut self) {
        self.node.advance_apply();
    }
}

#[cfg(test)]
mod tests;
