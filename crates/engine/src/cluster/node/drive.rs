//! Drives the Raft log until it is idle, and handles changes of leadership.

use super::{Node, NodeEvent};
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::leader::policy::Gauges;
use crate::cluster::membership::member::Member;
use crate::limits::{PENDING_SIZE_BYTES_MAX, READY_LAG_ENTRIES_MAX, SUCCESSOR_WAIT_TIME_MAX};
use crate::marks::mark;
use crate::peer::message::PeerMessage;
use crate::requests::EndReason;
use crate::requests::locks::{Inspect, Locks};
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Command, Instant, SessionId};
use ticketing_raft_log::{Event as LogEvent, Role};
use ticketing_wire_codec::{Reply, Slot};

impl Node {
    /// Handles the log's output and proposes pending operations until there is nothing left to do.
    pub(super) fn drive(&mut self, sessions: &mut Sessions, now: Instant) {
        loop {
            self.handle_output(sessions, now);
            self.raise_token_floor(now);
            if !self.propose(now) && !self.continue_hand_over(now) {
                break;
            }
        }

        if self.hand_over.end_step_down(now) {
            self.policy.allow_all_successors();
            self.hand_over.redirect_all(sessions, self.other_leader());
            self.has_stalled = true;
        }

        self.has_work = false;
        self.report_checksums(now);

        let may_resume = self.pending_size_bytes() < PENDING_SIZE_BYTES_MAX / 2
            && self.is_up_to_date()
            && matches!(self.hand_over.stage(), Stage::Inactive | Stage::Following | Stage::Done);
        if self.has_stalled && may_resume {
            self.has_stalled = false;
            sessions.wake_stalled();
        }
    }

    /// Handles the Raft log's output: applied entries, events and outgoing messages.
    pub(super) fn handle_output(&mut self, sessions: &mut Sessions, now: Instant) {
        let Some(member) = &mut self.member else { return };

        // Close the connections that withdrawals have targeted. The withdrawn acquire may still be
        // unread on such a connection, and must never be granted.
        for session in member.replica.take_named_sessions() {
            if sessions.is_open(session) {
                mark!(WithdrawalClosesSession);
                self.end_session(sessions, session, EndReason::Withdrawn, now);
            }
        }
        self.identify_holders(sessions);
        self.route_answers(sessions, now);
        self.handle_log_events(sessions, now);
        self.send_messages();
    }

    fn handle_log_events(&mut self, sessions: &mut Sessions, now: Instant) {
        debug_assert!(self.member.is_some(), "`handle_output` has checked it");
        let Some(member) = &mut self.member else { return };
        if let Some(((meta, data), journal)) = member.take_installed().zip(self.journal.as_mut()) {
            journal.install(meta, data, now);
        }

        let node = member.log.id();
        for event in member.take_events() {
            match event {
                LogEvent::Leadership { term, leader, role, handed_over_by } => {
                    self.events.push(NodeEvent::Leadership {
                        node,
                        role,
                        term,
                        leader,
                        handed_over_by,
                    });
                    let leader_slot = leader.map(|leader| leader.slot());
                    self.leadership_changed(sessions, leader_slot, role, now);
                }
                LogEvent::Membership { proposal, change, refused } => {
                    if refused.is_none() {
                        self.events.push(NodeEvent::MembersChanged(change));
                    }
                    if let Some(proposal) = proposal {
                        self.change_decided(proposal, refused.is_none().then_some(change));
                    }
                }
                LogEvent::Removed => self.end_as_removed(now),
                // Close every connection, because the entries that the snapshot skipped may have
                // withdrawn an unread acquire on any of them.
                LogEvent::SnapshotInstalled { index } => {
                    self.events.push(NodeEvent::SnapshotInstalled { index });
                    for session in sessions.ids() {
                        mark!(SnapshotClosesSession);
                        self.end_session(sessions, session, EndReason::Behind, now);
                    }
                }
            }
        }
    }

    fn send_messages(&mut self) {
        debug_assert!(self.member.is_some(), "`handle_output` has checked it");
        let is_held = self.is_silent();
        let Some(member) = &mut self.member else { return };
        let group = member.epoch.group();
        for message in member.take_messages() {
            self.outbox.send(message.to.slot(), PeerMessage::Raft { group, message }, is_held);
        }
    }

    /// Handles a change of the term, the leader or this node's role.
    fn leadership_changed(
        &mut self,
        sessions: &mut Sessions,
        leader_slot: Option<u8>,
        role: Role,
        now: Instant,
    ) {
        let has_changed = self.leader_slot != leader_slot;
        if let Some(former) = self.other_leader() {
            self.peers.record_predecessor(former.get(), now);
        }
        self.leader_slot = leader_slot;

        // End the old leadership even if this node is the leader again, because the term is new.
        if let Some((leadership, member)) = self.leadership.take().zip(self.member.as_mut()) {
            leadership.end(sessions, leader_slot.and_then(Slot::new), member.replica.orphans_mut());
            self.has_stalled = true;
        }
        if role == Role::Leader {
            self.become_leader();
        }

        if has_changed {
            self.redirects.record_leader_change();
            self.reports.send_soon();
            for session in sessions.ids() {
                sessions.post(session, self.leader_reply());
            }
            if leader_slot.is_some() {
                self.leader_change_count += 1;
                self.hand_over.redirect_all(sessions, self.other_leader());
            }
        }
    }

    fn become_leader(&mut self) {
        debug_assert!(self.member.is_some(), "only a log elects a leader");
        let Some(member) = &mut self.member else { return };
        member.replica.begin_term();
        let is_new_epoch = member.replica.table().token_last() == 0;
        let first_commands = member.epoch.first_commands();
        let orphans: Vec<_> = member.replica.orphans().iter().collect();

        self.leadership = Some(Leadership::default());
        // A leader needn't catch up, because only a node with all committed entries can be elected.
        self.catch_up = None;
        self.hand_over.record_leadership();

        // These commands must precede all client requests of the new term.
        self.enqueue(Command::ClearWaiters);
        self.enqueue(Command::Configure { limits: self.settings.table });
        if is_new_epoch {
            first_commands.for_each(|command| self.enqueue(command));
        }
        orphans.into_iter().for_each(|orphan| self.end_orphan(orphan));
    }

    /// Updates the leader policy on each tick, and steps down if another node would lead better.
    pub(super) fn review_leadership(&mut self, sessions: &Sessions, now: Instant) {
        self.policy.observe_clients(sessions);
        let (Some(Member { log, .. }), Some(_)) = (&mut self.member, &self.leadership) else {
            return self.policy.reset_elapsed();
        };
        // Keep the ranks current, because the Raft log starts its own transfer if the disk hangs.
        log.rank_successors(self.policy.ranks(&self.peers, now));
        let is_handing_over = self.hand_over.stage() != Stage::Inactive;
        if is_handing_over || self.drain.is_on() || log.is_changing_members() {
            return self.policy.reset_elapsed();
        }
        let own = Gauges { journal: self.journal.as_ref(), peers: &self.peers };
        let keeps_up = |slot| log.lag_entries(slot).is_some_and(|lag| lag <= READY_LAG_ENTRIES_MAX);
        if let Some(reason) = self.policy.tick(own, keeps_up, now) {
            self.events.push(NodeEvent::SteppingDown(reason));
            self.hand_over.step_down(now);
        }
    }

    pub(super) fn begin_hand_over(&mut self, now: Instant) {
        self.policy.allow_all_successors();
        self.hand_over.begin(self.is_leader(), now);
    }

    pub(super) fn is_handed_over(&self, now: Instant) -> bool {
        self.hand_over.is_finished(now)
    }

    /// Takes the next step of a hand-over, if possible. Returns whether that produced a command or
    /// a leadership transfer, so that [`Self::drive`] has more work.
    fn continue_hand_over(&mut self, now: Instant) -> bool {
        if self.hand_over.stage() == Stage::Inactive {
            return false;
        }
        let Some(member) = &mut self.member else { return false };

        let log = &mut member.log;
        log.rank_successors(self.policy.ranks(&self.peers, now));
        let patience = SUCCESSOR_WAIT_TIME_MAX + self.peers.longest_round_trip();
        let patience = log.is_best_successor_behind().then_some(patience);
        let is_quiet = self.leadership.as_ref().map(|own| own.proposals().count() == 0);

        match self.hand_over.advance(is_quiet, patience, log.is_handing_over(), now) {
            Some(Stage::Clearing) => {
                self.enqueue(Command::ClearWaiters);
                true
            }
            Some(Stage::Transferring) => {
                member.hand_over(now);
                member.log.is_handing_over()
            }
            Some(_) => {
                self.has_stalled = true;
                false
            }
            None => false,
        }
    }

    /// The slot to redirect clients to. `None` if no leader is known, or this node is the leader.
    pub(super) fn other_leader(&self) -> Option<Slot> {
        if self.is_leader() { None } else { self.leader_slot.and_then(Slot::new) }
    }

    /// Tells a client which node is the leader, if one is known. Does nothing on a single server.
    pub(super) fn announce_leader(&self, sessions: &mut Sessions, session: SessionId) {
        if let Some(leader) = self.leader_announcement() {
            sessions.post(session, leader);
        }
    }

    /// Builds the `Leader` (`L`) reply that announces the current leader.
    pub(super) fn leader_reply(&self) -> Reply {
        Reply::Leader { leader: self.leader_slot.and_then(Slot::new) }
    }
}
