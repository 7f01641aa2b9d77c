//! One node of the replicated log: its inputs, state and outputs.
//!
//! `RaftLog` connects six parts, each of which keeps its state private. `Consensus` runs raft-rs,
//! `Durability` knows what the disk has, `Elections` when to campaign, `PeerActivity` which peers
//! are active, `SnapshotTransfers` which peers catch up through a snapshot, and `OpenProposals`
//! which entries this node has proposed.

mod compaction;
mod disk;
mod drive;
mod peers;

use crate::activity::PeerActivity;
use crate::check::{View, check};
use crate::consensus::{Consensus, Role, SnapshotOutcome};
use crate::convert;
use crate::durability::Durability;
use crate::election::Elections;
use crate::error::{MembershipFault, ProposeError, StepFault};
use crate::id::{NodeId, ProposalId};
use crate::limits::{ENTRY_SIZE_BYTES_MAX, SLOT_COUNT_MAX, TERM_OR_INDEX_LIMIT};
use crate::machine::StateMachine;
use crate::membership::{Membership, MembershipChange};
use crate::message::{Body, Message, SnapshotMeta};
use crate::proposals::OpenProposals;
use crate::storage::Log;
use crate::transfers::SnapshotTransfers;
use bytes::Bytes;

/// A bootstrapped log starts after this index. It is above 0 so that a joining node always needs a
/// snapshot: the initial members are listed in snapshots, but not in any log entry.
const BOOTSTRAP_INDEX: u64 = 1;
const BOOTSTRAP_TERM: u64 = 1;

/// How much the caller prefers each slot as the next leader. The highest number is the best, and
/// `None` rules a slot out.
pub type Ranks = [Option<u64>; SLOT_COUNT_MAX];

/// A change that the caller may have to act on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum Event {
    /// The term, the leader or this node's role has changed. If this node was the leader, its
    /// pending proposals may or may not be committed; their outcome is not reported.
    Leadership {
        term: u64,
        leader: Option<NodeId>,
        role: Role,
        /// The previous leader, if this node is the leader because of a leadership transfer.
        handed_over_by: Option<NodeId>,
    },
    /// A membership change was committed.
    Membership {
        /// Set if this node made the proposal, as in [`crate::Applied::proposal`].
        proposal: Option<ProposalId>,
        change: MembershipChange,
        /// Why the change was refused. `None` if it took effect.
        refused: Option<MembershipFault>,
    },
    /// This node was removed from the cluster and cannot return.
    Removed,
    /// A snapshot from the leader has replaced the state up to `index`.
    SnapshotInstalled { index: u64 },
}

/// The output of a call. The caller handles and clears it.
#[derive(Debug, Default)]
pub struct Output {
    /// Messages to send. They may be lost, delayed or reordered.
    pub messages: Vec<Message>,
    /// Events, in order.
    pub events: Vec<Event>,
    /// A snapshot that was just installed and still has to be written to disk. Its index is pinned
    /// (see [`RaftLog::pin`]), and the next write must come from [`RaftLog::take_write_after_pin`].
    pub installed: Option<(SnapshotMeta, Bytes)>,
}

/// The status of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// The member's node id.
    pub id: NodeId,
    /// Whether the member is a voter. During a replacement, only the new voters count.
    pub is_voter: bool,
    /// The last index that the member is known to have. Set if this node leads.
    pub matched: Option<u64>,
    /// Whether the member is this node or an active peer (see `crate::limits::HEARD_TICKS_MAX`).
    /// `None` unless this node is the leader.
    pub is_heard: Option<bool>,
}

/// The status of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub struct Status {
    pub id: NodeId,
    pub role: Role,
    pub term: u64,
    pub leader: Option<NodeId>,
    /// The commit index.
    pub committed: u64,
    /// The last applied index.
    pub applied: u64,
    /// The last index in the log.
    pub last: u64,
    /// The members in ascending order.
    pub members: Vec<MemberStatus>,
    /// Whether a voter is being replaced (joint consensus).
    pub is_joint: bool,
}

/// One node of a replicated log.
pub struct RaftLog<M: StateMachine> {
    id: NodeId,
    raft: Consensus,
    membership: Membership,
    applied: u64,
    activity: PeerActivity,
    durability: Durability,
    elections: Elections,
    proposals: OpenProposals,
    snapshots: SnapshotTransfers,
    /// The decoded snapshot from the message that is being handled.
    image: Option<(SnapshotMeta, M::Image)>,
    /// The index up to which no peer needs entries any more, according to the leader's heartbeats.
    /// 0 if unknown.
    unneeded: u64,
    ranks: Ranks,
    /// The term, leader and role in the last [`Event::Leadership`], or their initial values.
    reported: (u64, Option<NodeId>, Role),
    removed_reported: bool,
    /// The last term in which this node campaigned at its leader's request, and that leader.
    transferred: Option<(u64, NodeId)>,
}

impl<M: StateMachine> RaftLog<M> {
    /// Creates a node of a new cluster. All of `voters` must start this way, each only once.
    ///
    /// # Panics
    /// Panics if the voters do not include `id` or are not a valid membership.
    pub fn bootstrap(id: NodeId, voters: &[NodeId], seed: u64) -> Self {
        let membership = Membership::of_voters(voters);
        assert_eq!(membership.check(), Ok(()), "a new cluster has one process per slot");
        assert!(membership.is_voter(id), "a node must be a voter of the cluster that it starts");
        let conf_state = convert::conf_state(&membership);
        let log = Log::new(BOOTSTRAP_INDEX, BOOTSTRAP_TERM, conf_state);
        Self::new(id, log, membership, BOOTSTRAP_INDEX, seed)
    }

    /// Creates a node without a log, to be added as a learner.
    pub fn join(id: NodeId, seed: u64) -> Self {
        let log = Log::new(0, 0, convert::conf_state(&Membership::default()));
        Self::new(id, log, Membership::default(), 0, seed)
    }

    pub(crate) fn new(
        id: NodeId,
        log: Log,
        membership: Membership,
        applied: u64,
        seed: u64,
    ) -> Self {
        let mut node = Self {
            id,
            raft: Consensus::new(id, log, applied),
            membership,
            applied,
            activity: PeerActivity::default(),
            durability: Durability::default(),
            elections: Elections::new(seed ^ id.get().rotate_left(32)),
            proposals: OpenProposals::default(),
            snapshots: SnapshotTransfers::default(),
            image: None,
            unneeded: 0,
            ranks: [Some(0); SLOT_COUNT_MAX],
            reported: (0, None, Role::Learner),
            removed_reported: false,
            transferred: None,
        };
        node.reported = (node.term(), node.leader(), node.role());
        node.elections.override_timeout(&mut node.raft);
        node
    }

    /// Advances time by [`crate::limits::TICK_MILLISECONDS`].
    pub fn tick(&mut self, machine: &mut M, out: &mut Output) {
        self.activity.tick();

        // Pause a non-leader's election timer while the disk is stalled or is writing a vote or an
        // installed snapshot, so that an election doesn't time out because of a slow disk.
        let does_time_pass =
            self.role() == Role::Leader || self.may_campaign() && self.durability.is_vote_written();
        if does_time_pass && self.term() < TERM_OR_INDEX_LIMIT - 2 {
            self.elections.tick(&mut self.raft, self.durability.is_on());
        }

        self.promote_learner();
        if self.membership.is_joint() && !self.membership.is_voter(self.id) {
            // A leader that is being replaced must let a new voter complete the replacement.
            self.transfer();
        }
        if self.disk_lags() && !self.is_handing_over() {
            self.transfer();
        }

        self.continue_snapshot(machine);
        self.run_until_idle(machine, out);
        self.elections.override_timeout(&mut self.raft);
    }

    /// Handles a message. The caller must have authenticated the sender as the process in its slot.
    ///
    /// # Errors
    /// Returns why the message was rejected.
    pub fn step(
        &mut self,
        message: Message,
        machine: &mut M,
        out: &mut Output,
    ) -> Result<(), StepFault> {
        let view = View {
            id: self.id,
            term: self.term(),
            last_index: self.raft.last_index(),
            is_leader: self.role() == Role::Leader,
            membership: &self.membership,
        };
        check(&message, &view)?;

        if let Body::Snapshot { meta, data } = &message.body {
            let image = machine.decode(data).map_err(|_| StepFault::Snapshot)?;
            self.image = Some((meta.clone(), image));
        }

        if matches!(message.body, Body::TimeoutNow)
            && (self.leader() != Some(message.from) || !self.may_campaign())
        {
            return Ok(());
        }

        self.heard(message.from);
        if matches!(message.body, Body::Append { .. }) && self.durability.is_full() {
            return Ok(());
        }
        if let Body::Heartbeat { unneeded, .. } = message.body
            && message.term >= self.term()
        {
            self.unneeded = unneeded;
        }
        if matches!(message.body, Body::HeartbeatReply { .. })
            && self.activity.is_repeated_reply(message.from)
        {
            return Ok(());
        }

        let transfer =
            matches!(message.body, Body::TimeoutNow).then_some((message.term + 1, message.from));
        self.raft.step(message);
        self.transferred = transfer.filter(|(term, _)| *term == self.term()).or(self.transferred);

        self.run_until_idle(machine, out);
        self.image = None;
        self.elections.override_timeout(&mut self.raft);
        Ok(())
    }

    /// Proposes an entry. If this node stays the leader until the entry is applied, the state
    /// machine receives it with the returned id. An empty entry never reaches the state machine.
    ///
    /// # Errors
    /// Returns why nothing was proposed.
    pub fn propose(
        &mut self,
        data: Bytes,
        machine: &mut M,
        out: &mut Output,
    ) -> Result<ProposalId, ProposeError> {
        if data.len() > ENTRY_SIZE_BYTES_MAX {
            return Err(ProposeError::TooLarge);
        }
        if self.role() != Role::Leader {
            return Err(ProposeError::NotLeader);
        }

        self.raft.propose(data)?;
        let proposal = self.open_proposal();
        self.run_until_idle(machine, out);
        Ok(proposal)
    }

    /// Proposes a membership change. If it is applied, [`Event::Membership`] reports the result.
    ///
    /// # Errors
    /// Returns why nothing was proposed.
    pub fn propose_change(
        &mut self,
        change: MembershipChange,
        machine: &mut M,
        out: &mut Output,
    ) -> Result<ProposalId, ProposeError> {
        let proposal = self.append_change(change)?;
        self.run_until_idle(machine, out);
        Ok(proposal)
    }

    /// Proposes the next step to replace the process in a slot: removes an earlier learner of the
    /// slot, or else adds a new one. Returns the proposed change. When [`Event::Membership`]
    /// reports an [`MembershipChange::AddLearner`], the new process may use that id. A learner that
    /// has caught up replaces the voter automatically.
    ///
    /// # Errors
    /// Returns why nothing was proposed, for example [`MembershipFault::RemovesLeader`] if `slot`
    /// is this node's own.
    pub fn admit(
        &mut self,
        slot: u8,
        machine: &mut M,
        out: &mut Output,
    ) -> Result<(ProposalId, MembershipChange), ProposeError> {
        if slot == self.id.slot() {
            return Err(ProposeError::Membership(MembershipFault::RemovesLeader));
        }
        let change = match self.membership.learner_in(slot) {
            Some(stale) => MembershipChange::RemoveLearner(stale),
            None => {
                let next = self.membership.next_id(slot);
                let used_up = ProposeError::Membership(MembershipFault::GenerationUsed);
                MembershipChange::AddLearner(next.ok_or(used_up)?)
            }
        };
        Ok((self.propose_change(change, machine, out)?, change))
    }

    fn append_change(&mut self, change: MembershipChange) -> Result<ProposalId, ProposeError> {
        if self.role() != Role::Leader {
            return Err(ProposeError::NotLeader);
        }
        if self.raft.has_pending_change() {
            return Err(ProposeError::Membership(MembershipFault::Pending));
        }
        let after = self.membership.after(change).map_err(ProposeError::Membership)?;
        if !after.is_voter(self.id) {
            return Err(ProposeError::Membership(MembershipFault::RemovesLeader));
        }
        self.raft.propose_change(change)?;
        Ok(self.open_proposal())
    }

    fn open_proposal(&mut self) -> ProposalId {
        self.proposals.open(self.raft.last_index())
    }

    /// Sets which slots to prefer as the target of future leadership transfers.
    pub const fn rank_successors(&mut self, ranks: Ranks) {
        self.ranks = ranks;
    }

    /// Whether a leadership transfer started now would skip the highest-ranked active voter,
    /// because that voter is missing entries or is slow to respond.
    pub fn is_best_successor_behind(&self) -> bool {
        let best = self.successors().map(|(_, rank)| rank).max();
        self.successor().map(|(_, rank)| rank) < best
    }

    /// Starts a leadership transfer and returns its target: the active voter with the longest log,
    /// among those that the [`Ranks`] allow. Ties go to a voter that has responded recently, and
    /// then to the highest rank. Proposals are refused during the transfer; see
    /// [`RaftLog::is_handing_over`].
    pub fn hand_over(&mut self, machine: &mut M, out: &mut Output) -> Option<NodeId> {
        let target = self.transfer();
        self.run_until_idle(machine, out);
        target
    }

    /// Whether a leadership transfer is in progress. If the target dies or does not take over
    /// within an election timeout, this node remains the leader.
    pub fn is_handing_over(&self) -> bool {
        self.raft.transfer_target().is_some()
    }

    fn transfer(&mut self) -> Option<NodeId> {
        if self.role() != Role::Leader {
            return None;
        }
        let (target, _) = self.successor()?;
        self.raft.start_transfer(target);
        Some(target)
    }

    fn successors(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let voters = self.membership.voters.iter().copied();
        let active = voters.filter(|id| *id != self.id && self.is_heard(*id));
        active.filter_map(|id| Some((id, self.ranks[usize::from(id.slot())]?)))
    }

    fn successor(&self) -> Option<(NodeId, u64)> {
        self.successors().max_by_key(|&(id, rank)| {
            let matched = self.raft.progress(id).map_or(0, |peer| peer.matched);
            (matched, self.activity.is_prompt(id), rank, self.activity.last_heard(id))
        })
    }

    /// Reports that a peer closed its connection, which usually means that its process has ended.
    /// If the peer was the leader, this node starts an election without waiting for the timeout. If
    /// the leader is still alive, that wastes an election but is safe, because no request relies on
    /// a leader lease.
    pub fn link_closed(&mut self, peer: NodeId, machine: &mut M, out: &mut Output) {
        self.raft.report_unreachable(peer);
        self.activity.link_closed(peer);
        if self.raft.transfer_target() == Some(peer) {
            self.raft.abort_transfer();
        }
        if self.leader() == Some(peer) && self.role() != Role::Leader {
            self.elections.start_early(&mut self.raft);
        }
        self.run_until_idle(machine, out);
    }

    /// Reports the result of sending a [`Body::Snapshot`]. Must be called for every such message.
    pub fn snapshot_sent(
        &mut self,
        to: NodeId,
        outcome: SnapshotOutcome,
        machine: &mut M,
        out: &mut Output,
    ) {
        if outcome == SnapshotOutcome::Sent {
            // Receiving the snapshot also shows that the peer is active.
            self.heard(to);
        }
        self.raft.report_snapshot(to, outcome);
        self.run_until_idle(machine, out);
    }

    /// Returns the id of this node.
    pub fn id(&self) -> NodeId {
        self.id
    }

    /// Returns the current term.
    pub fn term(&self) -> u64 {
        self.raft.term()
    }

    /// Returns the leader, if it is known.
    pub fn leader(&self) -> Option<NodeId> {
        self.raft.leader()
    }

    /// Returns the role of this node.
    pub fn role(&self) -> Role {
        self.raft.role()
    }

    /// Returns the members at the last applied index.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// Returns the last applied index.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Returns the status of this node.
    pub fn status(&self) -> Status {
        let mut members: Vec<_> =
            [&self.membership.voters, &self.membership.outgoing, &self.membership.learners]
                .into_iter()
                .flatten()
                .map(|id| self.member_status(*id))
                .collect();
        members.sort_unstable_by_key(|member| member.id);
        members.dedup_by_key(|member| member.id);

        Status {
            id: self.id,
            role: self.role(),
            term: self.term(),
            leader: self.leader(),
            committed: self.raft.committed_index(),
            applied: self.applied,
            last: self.raft.last_index(),
            members,
            is_joint: self.membership.is_joint(),
        }
    }

    fn member_status(&self, id: NodeId) -> MemberStatus {
        let is_leader = self.role() == Role::Leader;
        let progress = self.raft.progress(id);
        MemberStatus {
            id,
            is_voter: self.membership.is_voter(id),
            matched: if is_leader { progress.map(|progress| progress.matched) } else { None },
            is_heard: is_leader.then(|| self.is_heard(id)),
        }
    }

    /// Whether `id` is this node, or a peer that has sent a message recently.
    fn is_heard(&self, id: NodeId) -> bool {
        id == self.id || self.activity.is_heard(id)
    }

    /// Emits [`Event::Leadership`] if the term, the leader or this node's role has changed.
    fn report_leadership(&mut self, out: &mut Output) {
        let term = self.term();
        let leader = self.leader();
        let role = self.role();
        if (term, leader, role) == self.reported {
            return;
        }

        let (reported_term, ..) = self.reported;
        if role != Role::Leader || term != reported_term {
            self.proposals.clear();
        }
        if term > reported_term && role == Role::Follower {
            self.elections.wait_for_other();
        }
        self.reported = (term, leader, role);
        self.update_campaign_order();

        let won = self.transferred.filter(|(asked, _)| *asked == term && role == Role::Leader);
        let handed_over_by = won.map(|(_, former)| former);
        out.events.push(Event::Leadership { term, leader, role, handed_over_by });
    }
}
