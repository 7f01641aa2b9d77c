//! Handles the output of the log: replies to sessions, changes of leadership, messages to peers.

use super::replicated::{Exit, Replicated};
use crate::cluster::leader::hand_over::HandOver;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::log::batch::{Batch, Operation as Entry, Operations};
use crate::cluster::log::replica::Answer;
use crate::cluster::membership::lives::OLD_LEASES_OWNER;
use crate::limits::{ENTRIES_IN_FLIGHT_MAX, PENDING_SIZE_BYTES_MAX};
use crate::peer::message::{Orphan, PeerMessage};
use crate::requests::replies::{Cause, reply, request_id};
use crate::requests::sessions::Sessions;
use crate::requests::{BusyLimit, EndReason};
use bytes::Bytes;
use ticketing_lock_core::{Command, Event, Instant, Owner, SessionId};
use ticketing_raft_log::{Body, Event as LogEvent, MembershipChange, ProposalId, RaftLog, Role};
use ticketing_wire_codec::{Reply, RequestId, Slot};

impl Replicated {
    /// Handles the log's output and proposes pending operations until there is nothing left to do.
    pub(crate) fn drive(&mut self, sessions: &mut Sessions, now: Instant) {
        self.replica.now = now;
        loop {
            self.end_named_sessions(sessions, now);
            self.route_answers(sessions);
            self.handle_log_events(sessions, now);
            self.send_messages();
            self.lift_tokens(now);
            if !self.propose() && !self.continue_hand_over(now) {
                break;
            }
        }
        self.has_work = false;
        self.report_checksums(now);
        let may_go_on = self.pending_size_bytes < PENDING_SIZE_BYTES_MAX / 2
            && self.is_up_to_date()
            && matches!(self.hand_over, HandOver::Inactive | HandOver::Following | HandOver::Done);
        if self.has_stalled && may_go_on {
            self.has_stalled = false;
            sessions.wake_stalled();
        }
    }

    /// Proposes the oldest batch, unless too many entries are in flight or the disk lacks one.
    fn propose(&mut self) -> bool {
        let (Some(log), Some(leadership)) = (&mut self.log, &mut self.leadership) else {
            return false;
        };
        if leadership.in_flight.len() >= ENTRIES_IN_FLIGHT_MAX || !log.is_written() {
            return false;
        }
        let Some(batch) = self.pending.pop_front() else { return false };
        // The log keeps the entry for long, and counts its size but no spare capacity.
        let data = Bytes::copy_from_slice(batch.bytes());
        let Ok(proposal) = log.propose(data.clone(), &mut self.replica, &mut self.out) else {
            self.pending.push_front(batch);
            return false;
        };
        leadership.in_flight.push_back((proposal, data, self.replica.now));
        self.pending_size_bytes = self.pending.iter().map(Batch::size_bytes).sum();
        leadership.spare_batch = Some(batch.emptied());
        true
    }

    fn route_answers(&mut self, sessions: &mut Sessions) {
        let mut answers = std::mem::take(&mut self.replica.answers);
        for answer in answers.drain(..) {
            match answer {
                Answer::Event(cause, event) => self.route(sessions, cause, event),
                Answer::Done(proposal) => self.entry_applied(proposal),
            }
        }
        // Reuse the buffer, unless new answers have arrived.
        if self.replica.answers.is_empty() {
            self.replica.answers = answers;
        }
    }

    fn entry_applied(&mut self, proposal: ProposalId) {
        // Entries of an earlier term may still be applied after it.
        let Some(leadership) = &mut self.leadership else { return };
        while let Some((id, _, proposed_at)) = leadership.in_flight.front()
            && *id <= proposal
        {
            self.commits.record(proposed_at.until(self.replica.now).as_nanos() as u64);
            leadership.in_flight.pop_front();
        }
        leadership.has_applied_own_entry = true;
    }

    fn route(&mut self, sessions: &mut Sessions, cause: Cause, event: Event) {
        match event {
            Event::Queued { owner, .. } => {
                let id = (owner.session, owner.request_id);
                let leadership = self.leadership.as_mut();
                if let Some(counts) = leadership.and_then(|of_term| of_term.unanswered.get_mut(&id))
                {
                    counts.queued += 1;
                    sessions.wake_if_stalled(owner.session);
                }
            }
            Event::Refused { owner, reason } if sessions.is_open(owner.session) => {
                if let Some(limit) = BusyLimit::of(reason) {
                    sessions.busy.note(limit, owner.session);
                }
            }
            Event::WaiterDropped { owner } if cause == Cause::ClearWaiters => {
                self.waiter_dropped(sessions, owner);
            }
            _ => {}
        }
        let Some((owner, reply)) = reply(cause, event) else { return };
        if owner == OLD_LEASES_OWNER {
            return;
        }
        let is_grant = matches!(event, Event::Granted { .. });
        let is_answered = self.leadership.as_mut().is_some_and(|leadership| {
            if matches!(event, Event::Withdrawn { .. })
                || !is_grant && matches!(cause, Cause::Release | Cause::ReleaseSet)
            {
                leadership.answer_release(sessions, owner, reply)
            } else {
                leadership.answer_acquire(sessions, owner, reply)
            }
        });
        if !is_answered && let Event::Granted { token, .. } = event {
            // No request waits for the grant any more.
            self.abandon(Orphan { owner, token });
        }
    }

    /// Notes a waiter that a planned stop has removed. The first entry of a term removes waiters
    /// too, but those were answered in their own term.
    fn waiter_dropped(&mut self, sessions: &mut Sessions, owner: Owner) {
        let Some(leadership) = &mut self.leadership else { return };
        if self.hand_over == HandOver::Clearing
            && leadership.take_unanswered(owner, |counts| &mut counts.acquires)
        {
            sessions.end_waiting(owner.session);
            self.moved_waiters.entry(owner.session).or_default().push(request_id(owner));
        }
    }

    fn handle_log_events(&mut self, sessions: &mut Sessions, now: Instant) {
        if let Some(((meta, data), journal)) = self.out.installed.take().zip(self.journal.as_mut())
        {
            journal.install(meta, data, now);
        }
        for event in std::mem::take(&mut self.out.events) {
            match event {
                LogEvent::Leadership { leader, role, .. } => {
                    self.leadership_changed(
                        sessions,
                        leader.map(|leader| leader.slot()),
                        role,
                        now,
                    );
                }
                LogEvent::Membership { proposal, change, refused } => {
                    let Some(leadership) = &mut self.leadership else { continue };
                    let asked =
                        proposal.and_then(|proposal| leadership.admissions.remove(&proposal));
                    if let (Some((slot, incarnation)), MembershipChange::AddLearner(node), None) =
                        (asked, change, refused)
                    {
                        let members = self.log.as_ref().map(RaftLog::membership);
                        leadership.admitted.retain(|_, node| {
                            members.is_some_and(|members| members.contains(*node))
                        });
                        leadership.admitted.insert(incarnation, node);
                        self.send_admitted(slot, incarnation, node);
                    }
                }
                LogEvent::Removed => self.end(Exit::Removed, now),
                // Some entries were skipped, and a withdrawal may have named any connection.
                LogEvent::SnapshotInstalled { .. } => {
                    for session in sessions.ids() {
                        self.end_session(sessions, session, EndReason::Behind, now);
                    }
                }
            }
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
        self.leader_slot = leader_slot;
        // This node may lead again already, but in a later term.
        self.step_down(sessions);
        if role == Role::Leader {
            self.become_leader();
        }
        if has_changed {
            self.next_report = now;
            for session in sessions.ids() {
                sessions.post(session, self.leader_reply());
            }
            if leader_slot.is_some() {
                self.leader_change_count += 1;
                for (session, request_ids) in std::mem::take(&mut self.moved_waiters) {
                    self.answer_moved(sessions, session, request_ids);
                }
            }
        }
    }

    fn become_leader(&mut self) {
        self.leadership = Some(Leadership::default());
        self.replica.undecided_key_count = 0;
        if self.hand_over == HandOver::Following {
            self.hand_over = HandOver::Draining;
        }
        // These come before any request of the term.
        self.enqueue(Command::ClearWaiters);
        self.enqueue(Command::Configure { limits: self.settings.table });
        self.begin_life();
        self.end_own_orphans();
        self.replica.table.rearm_due();
    }

    /// Answers every open request. One that was not proposed has no effect, so its client is
    /// redirected. Any other may have taken effect or still may.
    fn step_down(&mut self, sessions: &mut Sessions) {
        let Some(mut leadership) = self.leadership.take() else { return };
        for batch in std::mem::take(&mut self.pending) {
            each_owner(batch.bytes(), |owner, is_acquire| {
                let reply = self.moved(request_id(owner));
                if is_acquire {
                    leadership.answer_acquire(sessions, owner, reply);
                } else {
                    leadership.answer_release(sessions, owner, reply);
                }
            });
        }
        // The connections of these acquires have ended, so no client learns who has the lock.
        for (_, entry, _) in &leadership.in_flight {
            each_owner(entry, |owner, is_acquire| {
                let id = (owner.session, owner.request_id);
                if is_acquire && !leadership.unanswered.contains_key(&id) {
                    self.replica.orphans.add(Orphan { owner, token: 0 });
                }
            });
        }
        for ((session, request_id), counts) in leadership.unanswered {
            let request_id = RequestId::new(request_id).expect("as taken in");
            for _ in 0..counts.acquires + counts.releases {
                sessions.post(session, Reply::Indeterminate { request_id });
            }
        }
        for session in sessions.ids() {
            sessions.end_all_waiting(session);
        }
        self.pending_size_bytes = 0;
        self.has_stalled = true;
    }

    /// Redirects waiters that were removed from their queues.
    pub(crate) fn answer_moved(
        &self,
        sessions: &mut Sessions,
        session: SessionId,
        request_ids: Vec<RequestId>,
    ) {
        for request_id in request_ids {
            sessions.post(session, self.moved(request_id));
        }
    }

    /// An `L` reply with the current leader.
    pub(crate) fn leader_reply(&self) -> Reply {
        Reply::Leader { leader: self.leader_slot.and_then(Slot::new) }
    }

    fn send_messages(&mut self) {
        let mut messages = std::mem::take(&mut self.out.messages);
        for message in messages.drain(..) {
            let group = self.group;
            if let Body::Snapshot { .. } = message.body {
                self.snapshots.push((group, message));
            } else {
                self.send(message.to.slot(), PeerMessage::Raft { group, message });
            }
        }
        self.out.messages = messages;
    }
}

/// Visits the owner of every request in an entry, and whether it is an acquire.
fn each_owner(entry: &[u8], mut visit: impl FnMut(Owner, bool)) {
    let mut operations = Operations::new(entry);
    while let Some(operation) = operations.next() {
        match operation {
            Entry::Command(Command::Acquire { owner, .. }) => visit(owner, true),
            Entry::Command(Command::Release { owner, .. } | Command::Withdraw { owner, .. }) => {
                visit(owner, false);
            }
            _ => {}
        }
    }
}
