//! The replicated locks of one node. Requests take effect once a majority has recorded them.
//!
//! This drives the log and the lock table: it proposes the sessions' requests, routes the results
//! of committed entries, and handles changes of leadership and membership. Frames for peers are
//! collected per slot; the shell sends them.

use crate::cluster::disk::journal::Journal;
use crate::cluster::disk::{Member, Restart, Standing};
use crate::cluster::health::capacity::{Capacity, acquired_key_count};
use crate::cluster::health::divergence::Checksums;
use crate::cluster::health::majority::Survey;
use crate::cluster::health::round_trips::RoundTrips;
use crate::cluster::leader::hand_over::HandOver;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::log::batch::Batch;
use crate::cluster::log::replica::Replica;
use crate::cluster::log::versions::{VERSION_FIRST, Versions};
use crate::cluster::membership::bootstrap::{
    Action, Bootstrap, BootstrapSettings, MemberState, Past, Permit, Promise, later,
};
use crate::cluster::membership::speakers::Speakers;
use crate::cluster::membership::waiting::WaitReason;
use crate::limits::{BATCH_SIZE_BYTES, DUE_COUNT_PER_TURN_MAX, PENDING_SIZE_BYTES_MAX};
use crate::peer::convert::encode;
use crate::peer::hello::PeerProcess;
use crate::peer::limits::HELD_FRAMES_SIZE_BYTES_MAX;
use crate::peer::message::{Beginning, Orphan, PeerMessage};
use crate::requests::command::with_command;
use crate::requests::histogram::Histogram;
use crate::requests::locks::{Admission, Locks};
use crate::requests::replies::Current;
use crate::requests::sessions::Sessions;
use crate::requests::{Counters, EndReason};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use ticketing_lock_core::limits::SESSION_INDEX_BITS;
use ticketing_lock_core::{Command, Due, Instant, Owner, SessionId, TableLimits};
use ticketing_raft_log::limits::TICK_MILLISECONDS;
use ticketing_raft_log::{Message, NodeId, Output, RaftLog, Role, StepFault};
use ticketing_wire_codec::{ErrorCode, Operation, Reply, RequestId, Slot, Token};

const TICK: Duration = Duration::from_millis(TICK_MILLISECONDS);

/// What a node is created with.
#[derive(Clone, Copy, Debug)]
pub struct NodeSettings {
    pub bootstrap: BootstrapSettings,
    pub table: TableLimits,
    pub hash_seed: [u8; 16],
    /// Seeds the random election timeouts.
    pub seed: u64,
}

/// Why the process has to exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// A majority of the nodes agrees on another state at this log index.
    Diverged(u64),
    /// Nodes of an earlier version have crashed, and wait for this member to begin again.
    Over,
    /// Another process has taken over the slot.
    Removed,
}

/// The locks of a cluster node, and everything that the node does for its cluster.
pub struct Replicated {
    pub(crate) settings: NodeSettings,
    pub(crate) bootstrap: Bootstrap,
    pub(crate) versions: Versions,
    pub(crate) speakers: Speakers,
    pub(crate) log: Option<RaftLog<Replica>>,
    pub(crate) replica: Replica,
    pub(crate) out: Output,
    pub(crate) group: u64,
    /// Operations that are not proposed yet, oldest first.
    pub(crate) pending: VecDeque<Batch>,
    pub(crate) pending_size_bytes: usize,
    /// Whether operations were asked for since the last [`Self::drive`].
    pub(crate) has_work: bool,
    /// `None` while another node leads, or none does.
    pub(crate) leadership: Option<Leadership>,
    /// Whether sessions have to be woken once requests are admitted or refused again.
    pub(crate) has_stalled: bool,
    pub(crate) leader_slot: Option<u8>,
    pub(crate) hand_over: HandOver,
    pub(crate) hand_over_until: Instant,
    /// Waiters that a planned stop has removed. They are redirected once the next leader is known.
    pub(crate) moved_waiters: BTreeMap<SessionId, Vec<RequestId>>,
    /// Frames to be sent, by slot.
    outgoing: Vec<Vec<u8>>,
    pub(crate) snapshots: Vec<(u64, Message)>,
    pub(crate) exit: Option<Exit>,
    /// `None` without a state directory.
    pub(crate) journal: Option<Journal>,
    pub(crate) beginning: Beginning,
    /// Since when the cluster has lost its locks for ever, as far as this member knows.
    pub(crate) over_since: Option<Instant>,
    pub(crate) checksums: Checksums,
    pub(crate) round_trips: RoundTrips,
    pub(crate) survey: Survey,
    pub(crate) capacity: Capacity,
    /// How long this node's entries took until a majority had them.
    pub(crate) commits: Histogram,
    pub(crate) leader_change_count: u64,
    next_tick: Instant,
    pub(crate) next_report: Instant,
}

impl Replicated {
    /// A node without a state directory.
    pub fn new(settings: NodeSettings, now: Instant) -> Self {
        Self::with_past(settings, Past::default(), now)
    }

    /// A node with what its state directory has.
    pub fn restart(settings: NodeSettings, restart: Restart, now: Instant) -> Self {
        let mut node = Self::with_past(settings, restart.past, now);
        node.journal = Some(restart.journal);
        if let Some(resumed) = restart.resumed {
            let Member { group, node: id, beginning } = resumed.member;
            node.bootstrap.resume(group, id);
            node.become_member(group, beginning, now);
            node.speakers = Speakers::resumed(resumed.restart_count);
            (node.log, node.replica) = (Some(resumed.log), resumed.replica);
        }
        node
    }

    fn with_past(settings: NodeSettings, past: Past, now: Instant) -> Self {
        Self {
            bootstrap: Bootstrap::new(settings.bootstrap, past, now),
            versions: Versions::new(settings.bootstrap.slot_count),
            speakers: Speakers::default(),
            log: None,
            replica: Replica::new(settings.hash_seed, settings.table),
            out: Output::default(),
            group: 0,
            pending: VecDeque::new(),
            pending_size_bytes: 0,
            has_work: false,
            leadership: None,
            has_stalled: false,
            leader_slot: None,
            hand_over: HandOver::Inactive,
            hand_over_until: now,
            moved_waiters: BTreeMap::new(),
            outgoing: vec![Vec::new(); usize::from(settings.bootstrap.slot_count)],
            snapshots: Vec::new(),
            exit: None,
            journal: None,
            beginning: Beginning::default(),
            over_since: None,
            checksums: Checksums::default(),
            round_trips: RoundTrips::new(settings.bootstrap.slot_count),
            survey: Survey::new(settings.bootstrap.slot_count, now),
            capacity: Capacity::new(settings.bootstrap.slot_count),
            commits: Histogram::default(),
            leader_change_count: 0,
            next_tick: now,
            next_report: now,
            settings,
        }
    }

    pub(crate) const fn is_leader(&self) -> bool {
        self.leadership.is_some()
    }

    /// Adds a command to the next entries.
    pub(crate) fn enqueue(&mut self, command: Command<'_>) {
        self.enqueue_with(|batch, version| batch.push(command, version));
    }

    /// Adds an operation to the next entries. `push` gets the version of the protocol to use.
    pub(crate) fn enqueue_with(&mut self, push: impl FnOnce(&mut Batch, u16)) {
        if self.pending.back().is_none_or(|batch| batch.size_bytes() >= BATCH_SIZE_BYTES) {
            let spare = self.leadership.as_mut().and_then(|of_term| of_term.spare_batch.take());
            self.pending.push_back(spare.unwrap_or_else(Batch::new));
        }
        let batch = self.pending.back_mut().expect("just made");
        let before = batch.size_bytes();
        push(batch, self.replica.version);
        self.pending_size_bytes += batch.size_bytes() - before;
        self.has_work = true;
    }

    pub(crate) fn send(&mut self, slot: u8, message: PeerMessage) {
        let is_full = self.is_silent()
            && self.outgoing[usize::from(slot)].len() >= HELD_FRAMES_SIZE_BYTES_MAX;
        if self.bootstrap.linked_to(slot).is_some() && !is_full {
            encode(message, &mut self.outgoing[usize::from(slot)]);
        }
    }

    /// While this node leads, the reply names no leader: a leader redirects only when it stops.
    pub(crate) fn moved(&self, request_id: RequestId) -> Reply {
        let leader_slot = self.leader_slot.filter(|_| !self.is_leader());
        Reply::Moved { request_id, leader: leader_slot.and_then(Slot::new) }
    }

    fn apply_actions(&mut self, sessions: &mut Sessions, actions: Vec<Action>, now: Instant) {
        for action in actions {
            match action {
                Action::Bootstrap { group, node, voters, beginning } => {
                    let beginning = self.become_member(group, beginning, now);
                    let log = self.with_disk(RaftLog::bootstrap(node, &voters, self.settings.seed));
                    self.log.insert(log).elect_soon();
                    self.survey.expect_leader(now);
                    if let Some(journal) = &mut self.journal {
                        journal.found(Member { group, node, beginning }, now);
                        journal.tick(self.log.as_mut(), &mut self.replica, now);
                    }
                }
                Action::Join { group, node, token_floor } => {
                    let beginning = Beginning { token_floor, ..Beginning::default() };
                    let beginning = self.become_member(group, beginning, now);
                    self.log = Some(self.with_disk(RaftLog::join(node, self.settings.seed)));
                    self.replica = Replica::new(self.settings.hash_seed, self.settings.table);
                    if let Some(journal) = &mut self.journal {
                        journal.join(Member { group, node, beginning });
                    }
                }
                Action::Record { promise: Promise { round, beginning }, permit } => {
                    let permit_until_milliseconds = permit.map(|permit| permit.until_milliseconds);
                    let standing =
                        Standing::Promised { round, beginning, permit_until_milliseconds };
                    self.journal.as_mut().expect("a directory").mark(standing, 0);
                }
                Action::Removed => self.end(Exit::Removed, now),
                Action::Send(slot, message) => self.send(slot, message),
            }
        }
        self.drive(sessions, now);
    }

    /// Returns the beginning with a floor for tokens. Nodes of the first version name none.
    fn become_member(&mut self, group: u64, mut beginning: Beginning, now: Instant) -> Beginning {
        if beginning.token_floor == 0 {
            beginning.token_floor = self.settings.bootstrap.clock_floor(now);
        }
        (self.group, self.beginning) = (group, beginning);
        beginning
    }

    fn with_disk(&self, log: RaftLog<Replica>) -> RaftLog<Replica> {
        if self.journal.is_some() { log.on_disk() } else { log }
    }

    /// Has the process exit. Its directory gives up the log, or the next process would exit again.
    pub(crate) fn end(&mut self, exit: Exit, now: Instant) {
        if self.exit.is_some() {
            return;
        }
        self.exit = Some(exit);
        let Permit { token_floor, until_milliseconds } =
            Permit::new(self.token_floor(), self.settings.bootstrap.unix_milliseconds(now));
        let standing = match exit {
            Exit::Over => Standing::Permit { until_milliseconds },
            Exit::Diverged(_) | Exit::Removed => Standing::Retired,
        };
        if let Some(journal) = &mut self.journal {
            journal.mark(standing, token_floor);
        }
    }

    /// Whether frames have to wait for the state directory.
    fn is_silent(&self) -> bool {
        self.journal.as_ref().is_some_and(Journal::is_silent)
    }

    /// Why the state directory cannot be written, if it cannot.
    pub(crate) fn disk_fault(&self, now: Instant) -> Option<&str> {
        self.journal.as_ref()?.fault(now)
    }

    /// Notes that a peer has opened its link to this node.
    pub(crate) fn peer_connected(&mut self, slot: u8, incarnation: u64) {
        self.bootstrap.observe(slot, incarnation);
    }

    /// Notes that a link to or from a peer is closed, which probably means that its process ended.
    pub(crate) fn peer_closed(
        &mut self,
        sessions: &mut Sessions,
        slot: u8,
        incarnation: u64,
        now: Instant,
    ) {
        let is_current = self.bootstrap.incarnation_of(slot) == Some(incarnation);
        self.bootstrap.peer_closed(slot, incarnation);
        self.replica.now = now;
        if let (true, Some(log)) = (is_current, &mut self.log) {
            let mut members = log.membership().voters.clone();
            members.extend(log.membership().learners.iter());
            for peer in members.into_iter().filter(|peer| peer.slot() == slot) {
                log.link_closed(peer, &mut self.replica, &mut self.out);
            }
        }
        self.drive(sessions, now);
    }

    /// Handles a message from the process that the handshake identified.
    pub(crate) fn peer_message(
        &mut self,
        sessions: &mut Sessions,
        slot: u8,
        incarnation: u64,
        message: PeerMessage,
        now: Instant,
    ) -> Result<(), PeerViolation> {
        self.replica.now = now;
        self.survey.receive(slot, &message, now);
        match message {
            PeerMessage::Raft { group, message } => {
                if self.listens_to(slot, incarnation, group, message.from) {
                    self.note_version(slot, incarnation, message.from);
                    self.step(message, now)?;
                }
                self.drive(sessions, now);
            }
            PeerMessage::GoesOn { earlier, .. } => {
                self.note_earlier_processes(incarnation, earlier);
            }
            PeerMessage::Join => {
                self.admit_joiner(slot, incarnation, now);
                self.drive(sessions, now);
            }
            PeerMessage::Report(report) => {
                self.receive_report(sessions, slot, incarnation, &report, now)
            }
            other => {
                let is_learner = self.log.as_ref().is_some_and(|log| log.role() == Role::Learner);
                let own = MemberState { leader_slot: self.leader_slot, is_learner };
                let mut actions = Vec::new();
                self.bootstrap.receive(slot, incarnation, &other, own, now, &mut actions);
                self.apply_actions(sessions, actions, now);
            }
        }
        Ok(())
    }

    fn step(&mut self, message: Message, now: Instant) -> Result<(), PeerViolation> {
        let Some(log) = &mut self.log else { return Ok(()) };
        let from = message.from;
        match log.step(message, &mut self.replica, &mut self.out) {
            Ok(()) => Ok(()),
            Err(StepFault::SenderRemoved) => {
                self.send(from.slot(), PeerMessage::Removed { node: from });
                Ok(())
            }
            // The leader knows that this member had more entries, so this process goes on from a
            // state that is no longer current.
            Err(StepFault::Commit) if self.speakers.goes_on() => {
                self.end(Exit::Removed, now);
                Ok(())
            }
            Err(fault) if fault.is_violation() => Err(PeerViolation(fault)),
            Err(_) => Ok(()),
        }
    }

    /// Proposes the admission of a process that asks for its slot.
    fn admit_joiner(&mut self, slot: u8, incarnation: u64, now: Instant) {
        let (knows_version, is_up_to_date) =
            (self.knows_version(slot, incarnation), self.is_up_to_date());
        let (Some(log), Some(leadership)) = (&mut self.log, &mut self.leadership) else { return };
        // Only the linked process can be told its node id. Until an own entry is applied, this node
        // may not know yet which version the cluster uses.
        if self.bootstrap.linked_to(slot) != Some(incarnation)
            || !is_up_to_date
            || !knows_version
            // An older version would not wait for the old leases.
            || self.replica.has_old_leases && !self.bootstrap.may_begin_again(slot, now)
        {
            return;
        }
        if let Some(node) = leadership.admitted.get(&incarnation).copied() {
            self.send_admitted(slot, incarnation, node);
            return;
        }
        if leadership.admissions.values().any(|asked| *asked == (slot, incarnation)) {
            return;
        }
        // Two processes in one slot could both vote, so the previous one has to be gone.
        let status = log.status();
        let lives = |member: &ticketing_raft_log::MemberStatus| {
            member.id.slot() == slot && member.is_heard == Some(true)
        };
        if status.members.iter().any(lives) {
            return;
        }
        if let Ok((proposal, _)) = log.admit(slot, &mut self.replica, &mut self.out) {
            leadership.admissions.insert(proposal, (slot, incarnation));
        }
    }

    /// Tells a process its node id. No other process of the slot may learn it: two with one id
    /// could vote twice. Without a link to it, nothing is sent, and it asks again.
    pub(crate) fn send_admitted(&mut self, slot: u8, incarnation: u64, node: NodeId) {
        if self.bootstrap.linked_to(slot) == Some(incarnation) {
            let token_floor = self.token_floor();
            self.send(slot, PeerMessage::Admitted { group: self.group, node, token_floor });
        }
    }

    /// Reports the outcome of a snapshot transfer.
    pub(crate) fn snapshot_sent(
        &mut self,
        sessions: &mut Sessions,
        to: NodeId,
        outcome: ticketing_raft_log::SnapshotOutcome,
        now: Instant,
    ) {
        self.replica.now = now;
        if let Some(log) = &mut self.log {
            log.snapshot_sent(to, outcome, &mut self.replica, &mut self.out);
        }
        self.drive(sessions, now);
    }

    /// Takes the frames to be sent to a slot. The next ones use the memory of `spare`.
    pub(crate) fn take_frames(&mut self, slot: u8, mut spare: Vec<u8>) -> Vec<u8> {
        spare.clear();
        if self.is_silent() {
            return spare;
        }
        std::mem::replace(&mut self.outgoing[usize::from(slot)], spare)
    }

    /// Notes that the link to a slot leads to this process, or is closed.
    pub(crate) fn set_link(&mut self, slot: u8, process: Option<PeerProcess>) {
        self.outgoing[usize::from(slot)] = Vec::new();
        self.capacity.forget(slot);
        self.bootstrap.set_link(slot, process.map(|process| process.incarnation));
        self.versions.set_link(slot, process);
        self.name_earlier_processes(slot);
        if process.is_some() {
            // The peer may be of another epoch, or complete a majority.
            self.next_report = Instant::from_nanos(0);
            if let Some(log) = self.log.as_mut().filter(|log| log.leader().is_none()) {
                log.elect_soon();
            }
        }
    }

    /// Why this process is not a member yet.
    pub(crate) fn waiting(&self, now: Instant) -> WaitReason {
        match self.bootstrap.waiting(now) {
            _ if self.bootstrap.has_unused_locks() && self.survey.is_leaderless(now) => {
                WaitReason::SavedStateUnused
            }
            WaitReason::Admission if self.survey.is_leaderless(now) => {
                WaitReason::NoLeader(self.outlook(now))
            }
            reason => reason,
        }
    }

    /// The size of the frames that wait to be sent to a slot.
    pub(crate) fn frames_size_bytes(&self, slot: u8) -> usize {
        self.outgoing.get(usize::from(slot)).filter(|_| !self.is_silent()).map_or(0, Vec::len)
    }

    /// Takes the snapshots to be sent, each with its group.
    pub(crate) fn take_snapshots(&mut self) -> Vec<(u64, Message)> {
        std::mem::take(&mut self.snapshots)
    }

    /// Why the process has to exit, if it has to.
    pub(crate) fn exit(&self) -> Option<Exit> {
        self.exit
    }

    fn tick(&mut self, sessions: &mut Sessions, now: Instant) {
        if now < self.next_tick {
            return;
        }
        // Ticks missed during a pause are skipped. They would count towards the election timeout,
        // although this process could not receive anything.
        self.next_tick = later(now, TICK);
        self.replica.now = now;
        if let Some(journal) = &mut self.journal {
            journal.tick(self.log.as_mut(), &mut self.replica, now);
        }
        if let Some(log) = &mut self.log {
            // An election waits for the disks as for the network.
            let sync_time = self.journal.as_ref().map_or(Duration::ZERO, Journal::sync_time);
            log.set_round_trip(self.round_trips.longest() + sync_time);
            log.tick(&mut self.replica, &mut self.out);
        }
        self.remove_stale_learner();
        self.agree_on_version();
        self.report_regularly(now);
        self.give_up_if_over(now);
        let mut actions = Vec::new();
        self.bootstrap.tick(now, &mut actions);
        self.apply_actions(sessions, actions, now);
    }

    fn may_propose_due(&self) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.has_applied_own_entry)
            && self.hand_over == HandOver::Inactive
            && self.pending_size_bytes < PENDING_SIZE_BYTES_MAX
    }

    /// Proposes the expiries and timeouts that are due. They take effect once a majority has
    /// recorded them.
    fn propose_due(&mut self, now: Instant) {
        for _ in 0..DUE_COUNT_PER_TURN_MAX {
            if !self.may_propose_due() {
                return;
            }
            match self.replica.table.poll_due(now) {
                Some(Due::Lease { token, key }) => {
                    let key = Box::<[u8]>::from(key);
                    self.enqueue(Command::Expire { token, key: &key });
                }
                Some(Due::Wait { arrival }) => self.enqueue(Command::TimeOut { arrival }),
                None => return,
            }
        }
    }
}

/// A message that no correct peer sends. It ends the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerViolation(pub StepFault);

impl Locks for Replicated {
    fn refusal(&self, request_id: RequestId, _now: Instant) -> Option<Reply> {
        let refused = |code| Some(Reply::Refused { request_id, code });
        let Some(log) = self.log.as_ref().filter(|_| self.exit.is_none()) else {
            return refused(ErrorCode::NotActive);
        };
        match log.role() {
            // No successor took over in time, and the node stops anyway.
            Role::Leader if self.is_leader() && self.hand_over == HandOver::Done => {
                refused(ErrorCode::NotActive)
            }
            Role::Leader if self.replica.has_old_leases => refused(ErrorCode::NotActive),
            Role::Leader if self.is_leader() => None,
            Role::Learner => refused(ErrorCode::NotActive),
            _ if self.leader_slot.is_some() => Some(self.moved(request_id)),
            _ => refused(ErrorCode::NoLeader),
        }
    }

    fn set_memory_left(&mut self, bytes: usize) {
        self.capacity.own_bytes = bytes;
    }

    fn shrink(&mut self, bytes_left: usize) -> bool {
        self.set_memory_left(bytes_left);
        let has_moved = self.replica.table.shrink_if_sparse(self.own_room_bytes());
        if has_moved {
            self.replica.clients.restart_search();
        }
        has_moved
    }

    fn admit(&mut self, operation: &Operation<'_>) -> Admission {
        let is_full = self.pending_size_bytes >= PENDING_SIZE_BYTES_MAX;
        if is_full || self.hand_over != HandOver::Inactive || !self.is_up_to_date() {
            self.has_stalled = true;
            return Admission::Later;
        }
        if self.fits_everywhere(operation) { Admission::Now } else { Admission::Busy }
    }

    fn execute(
        &mut self,
        sessions: &mut Sessions,
        _current: &mut Current<'_>,
        owner: Owner,
        operation: Operation<'_>,
        now: Instant,
    ) {
        let leadership = self.leadership.as_mut().expect("only a leader admits requests");
        let unanswered =
            leadership.unanswered.entry((owner.session, owner.request_id)).or_default();
        if let Operation::Acquire { .. } = operation {
            self.replica.undecided_key_count += acquired_key_count(&operation);
            unanswered.acquires += 1;
            sessions.begin_waiting(owner.session);
            self.record_client(sessions, owner.session);
        } else {
            unanswered.releases += 1;
        }
        if let Some(target) = self.withdrawn_by(&operation) {
            if target.session != owner.session {
                self.end_session(sessions, target.session, EndReason::Withdrawn, now);
            }
            self.enqueue(Command::Withdraw { owner, target });
        } else {
            with_command(owner, operation, |command| self.enqueue(command));
        }
    }

    fn is_undecided(&self, session: SessionId) -> bool {
        self.leadership.as_ref().is_some_and(|leadership| leadership.is_undecided(session))
    }

    fn drop_waiters(&mut self, sessions: &mut Sessions, session: SessionId, _: Instant) -> bool {
        sessions.end_all_waiting(session);
        let may_wait =
            self.leadership.as_mut().is_some_and(|leadership| leadership.remove_session(session));
        // Redirect them before the connection ends, so that the client can retry elsewhere.
        if let Some(request_ids) = self.moved_waiters.remove(&session) {
            self.answer_moved(sessions, session, request_ids);
        }
        // Without a waiter no entry is needed. Otherwise connections that close would delay a
        // planned stop, which waits until every entry is applied.
        if may_wait {
            self.enqueue(Command::CloseSession { session });
        }
        false
    }

    fn reclaim(&mut self, _: &mut Sessions, owner: Owner, token: Option<Token>, _now: Instant) {
        self.abandon(Orphan { owner, token: token.map_or(0, Token::get) });
    }

    /// The first version takes a number above 2^20 in the low half of a session id for an error.
    fn distinction(&self, random: u64) -> u64 {
        let is_first = self.replica.version == VERSION_FIRST;
        if is_first { random << (u32::BITS - SESSION_INDEX_BITS) } else { random }
    }

    fn session_opened(&mut self, sessions: &mut Sessions, session: SessionId) {
        if self.leader_slot.is_some() {
            sessions.post(session, self.leader_reply());
        }
    }

    fn handle_timeouts(&mut self, sessions: &mut Sessions, now: Instant) {
        self.propose_due(now);
        self.tick(sessions, now);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let due = self.replica.table.next_deadline().filter(|_| self.may_propose_due());
        due.into_iter().chain([self.next_tick]).min()
    }

    fn counters(&self) -> Counters {
        self.replica.led
    }
}
