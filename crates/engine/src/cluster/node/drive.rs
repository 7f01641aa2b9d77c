//! Drives the Raft log until it is idle, and handles changes of leadership.

use super::NodeEvent;
use super::roles::{AsLeader, AsMember, Role};
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::leader::policy::Gauges;
use crate::limits::{READY_LAG_ENTRIES_MAX, SUCCESSOR_WAIT_TIME_MAX};
use crate::marks::mark;
use crate::peer::message::PeerMessage;
use crate::peer::version::Version;
use crate::requests::EndReason;
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Command, Instant};
use ticketing_raft_log::{Event as LogEvent, Role as LogRole};
use ticketing_wire_codec::{Reply, Slot};

impl AsMember<'_> {
    /// Handles the log's output and proposes pending operations until there is nothing left to do.
    pub(super) fn drive(&mut self, sessions: &mut Sessions, now: Instant) {
        loop {
            self.handle_output(sessions, now);
            let has_proposed = self.as_leader().is_some_and(|mut leader| leader.propose(now));
            if !has_proposed && !self.continue_hand_over(now) {
                break;
            }
        }

        if self.process.hand_over.end_step_down(now) {
            self.process.policy.allow_all_successors();
            self.process.hand_over.redirect_all(sessions, self.role.other_leader());
            self.process.has_stalled = true;
        }

        self.process.has_work = false;
        self.report_checksums();

        if self.process.has_stalled && self.may_resume_sessions() {
            self.process.has_stalled = false;
            sessions.wake_stalled();
        }
    }

    /// Whether the requests of stalled sessions can now be executed or refused.
    fn may_resume_sessions(&mut self) -> bool {
        matches!(self.process.hand_over.stage(), Stage::Inactive | Stage::Following | Stage::Done)
            && self.as_leader().is_none_or(|leader| leader.is_ready_for_more())
    }

    /// Handles the Raft log's output: applied entries, events and outgoing messages.
    pub(super) fn handle_output(&mut self, sessions: &mut Sessions, now: Instant) {
        // Close the connections that withdrawals have targeted. The withdrawn acquire may still be
        // unread on such a connection, and must never be granted.
        for session in self.member.replica.take_named_sessions() {
            if sessions.is_open(session) {
                mark!(WithdrawalClosesSession);
                self.end_session(sessions, session, EndReason::Withdrawn);
            }
        }
        self.member.replica.identify_holders(sessions);

        // Only a leader's own entries have answers. Route them before the log's events, which may
        // end the leadership.
        if let Some(mut leader) = self.as_leader() {
            leader.route_answers(sessions, now);
        }
        debug_assert!(!self.member.replica.has_output(), "a follower has answers");

        self.handle_log_events(sessions, now);
        self.send_messages();
    }

    fn handle_log_events(&mut self, sessions: &mut Sessions, now: Instant) {
        if let Some(((meta, data), journal)) =
            self.member.take_installed().zip(self.process.journal.as_mut())
        {
            journal.install(meta, data, now);
        }

        let node = self.member.log.id();
        for event in self.member.take_events() {
            match event {
                LogEvent::Leadership { term, leader, role, handed_over_by } => {
                    self.process.events.push(NodeEvent::Leadership {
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
                        self.process.events.push(NodeEvent::MembersChanged(change));
                    }
                    if let Some((proposal, mut leader)) = proposal.zip(self.as_leader()) {
                        leader.change_decided(proposal, refused.is_none().then_some(change));
                    }
                }
                LogEvent::Removed => self.end_as_removed(),
                // Close every connection, because the entries that the snapshot skipped may have
                // withdrawn an unread acquire on any of them.
                LogEvent::SnapshotInstalled { index } => {
                    self.process.events.push(NodeEvent::SnapshotInstalled { index });
                    for session in sessions.ids() {
                        mark!(SnapshotClosesSession);
                        self.end_session(sessions, session, EndReason::Behind);
                    }
                }
            }
        }
    }

    fn send_messages(&mut self) {
        let is_held = self.process.is_silent();
        let group = self.member.epoch.group();
        for message in self.member.take_messages() {
            self.process.outbox.send(
                message.to.slot(),
                PeerMessage::Raft { group, message },
                is_held,
            );
        }
    }

    /// Handles a change of the term, the leader or this node's role.
    fn leadership_changed(
        &mut self,
        sessions: &mut Sessions,
        leader_slot: Option<u8>,
        role: LogRole,
        now: Instant,
    ) {
        let leader = leader_slot.and_then(Slot::new);
        let has_changed = self.leader_slot() != leader_slot;
        if let Some(former) = self.role.other_leader() {
            self.process.peers.record_predecessor(former.get(), now);
        }

        // End the old leadership even if this node is the leader again, because the term is new.
        if let Some(ended) = self.role.follow(leader_slot) {
            ended.end(sessions, leader, self.member.replica.orphans_mut());
            self.process.has_stalled = true;
        }
        if role == LogRole::Leader {
            self.become_leader(now);
        }

        if has_changed {
            self.process.redirects.record_leader_change();
            self.process.reports.send_soon();
            for session in sessions.ids() {
                sessions.post(session, Reply::Leader { leader });
            }
            if leader_slot.is_some() {
                self.process.leader_change_count += 1;
                self.process.hand_over.redirect_all(sessions, self.role.other_leader());
            }
        }
    }

    fn become_leader(&mut self, now: Instant) {
        let mut leadership = Leadership::default();
        AsLeader { process: self.process, member: self.member, leadership: &mut leadership }
            .begin_term(now);
        *self.role = Role::Leader(leadership);
    }

    /// Takes the next step of a hand-over, if possible. Returns whether that produced a command or
    /// a leadership transfer, so that [`Self::drive`] has more work.
    fn continue_hand_over(&mut self, now: Instant) -> bool {
        if self.process.hand_over.stage() == Stage::Inactive {
            return false;
        }

        let log = &mut self.member.log;
        log.rank_successors(self.process.policy.ranks(&self.process.peers, now));
        let patience = SUCCESSOR_WAIT_TIME_MAX + self.process.peers.longest_round_trip();
        let patience = log.is_best_successor_behind().then_some(patience);
        let is_quiet = self.role.leadership().map(|own| own.proposals().count() == 0);

        match self.process.hand_over.advance(is_quiet, patience, log.is_handing_over(), now) {
            Some(Stage::Clearing) => {
                self.clear_waiters();
                true
            }
            Some(Stage::Transferring) => {
                self.member.hand_over(now);
                self.member.log.is_handing_over()
            }
            Some(_) => {
                self.process.has_stalled = true;
                false
            }
            None => false,
        }
    }
}

impl AsLeader<'_> {
    fn begin_term(&mut self, now: Instant) {
        self.member.replica.begin_term();
        self.process.hand_over.record_leadership();

        // These commands must precede all client requests of the new term.
        if self.member.replica.version() < Version::OLDEST {
            self.enqueue_with(|batch| batch.push_version(Version::OLDEST));
        }
        self.enqueue(Command::ClearWaiters);
        self.enqueue(Command::Configure { limits: self.process.settings.table });
        let is_new_epoch = self.member.replica.table().token_last() == 0;
        if is_new_epoch {
            self.member.epoch.first_commands().for_each(|command| self.enqueue(command));
        }

        // This keeps a cluster that is restored from a backup from repeating fencing tokens.
        let floor = self.process.settings.bootstrap.clock_floor(now);
        self.enqueue(Command::RaiseTokenFloor { floor });

        let orphans: Vec<_> = self.member.replica.orphans().iter().collect();
        orphans.into_iter().for_each(|orphan| self.end_orphan(orphan));
    }

    /// Updates the leader policy on each tick, and steps down if another node would lead better.
    pub(super) fn review_leadership(&mut self, now: Instant) {
        let process = &mut *self.process;
        let log = &mut self.member.log;
        // Keep the ranks current, because the Raft log starts its own transfer if the disk hangs.
        log.rank_successors(process.policy.ranks(&process.peers, now));

        let is_handing_over = process.hand_over.stage() != Stage::Inactive;
        if is_handing_over || process.drain.is_on() || log.is_changing_members() {
            return process.policy.reset_elapsed();
        }

        let own = Gauges { journal: process.journal.as_ref(), peers: &process.peers };
        let keeps_up = |slot| log.lag_entries(slot).is_some_and(|lag| lag <= READY_LAG_ENTRIES_MAX);
        if let Some(reason) = process.policy.tick(own, keeps_up, now) {
            process.events.push(NodeEvent::SteppingDown(reason));
            process.hand_over.step_down(now);
        }
    }
}
