//! Admits client requests and proposes them to the log, along with the commands that result from
//! timeouts and closed connections. `apply.rs` sends the replies.

use super::Node;
use super::process::{Process, Service};
use super::roles::{AsLeader, AsMember, Role, Standing};
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::leader::unanswered::Kind;
use crate::cluster::log::batch::Batch;
use crate::cluster::log::orphans::had_client;
use crate::cluster::log::replica::Replica;
use crate::limits::{DRAIN_REQUEST_TIME_MAX, DUE_COUNT_PER_TURN_MAX, PENDING_SIZE_BYTES_MAX};
use crate::marks::mark;
use crate::peer::message::Orphan;
use crate::requests::command::KeyList;
use crate::requests::locks::{Admission, Inspect, Locks};
use crate::requests::message::Acquire;
use crate::requests::replies::Current;
use crate::requests::sessions::Sessions;
use crate::requests::sessions::holders::Holders;
use crate::requests::statistics::key_log::KeyLog;
use crate::requests::{Clients, Counters, EndReason};
use ticketing_lock_core::{Command, Due, Instant, Lease, LockTable, Owner, SessionId};
use ticketing_raft_log::Role as LogRole;
use ticketing_wire_codec::{ErrorCode, Reply, RequestId, Token};

impl Inspect for Node {
    fn table(&self) -> &LockTable {
        self.standing.table()
    }

    fn key_log(&mut self) -> &mut KeyLog {
        self.standing.key_log()
    }

    fn identify_holders(&mut self, sessions: &Sessions) {
        if let Some(member) = self.standing.member_mut() {
            member.replica.identify_holders(sessions);
        }
    }

    fn recorded_clients(&self) -> Option<&Clients> {
        self.standing.replica().map(Replica::clients)
    }
}

impl Locks for Node {
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn refusal(&self, request_id: RequestId, _now: Instant) -> Option<Reply> {
        let refused = |code| Some(Reply::Refused { request_id, code });
        let Process { exit, single, hand_over, .. } = &self.process;
        let is_open = exit.is_none() && matches!(single, None | Some(Service::Open));
        if !is_open {
            return refused(ErrorCode::NotActive);
        }
        let Standing::Member(member, role) = &self.standing else {
            return refused(ErrorCode::NotActive);
        };

        match role {
            // The hand-over found no successor in time, or this node was elected again afterwards.
            Role::Leader(_) if hand_over.stage() == Stage::Done => refused(ErrorCode::NotActive),
            Role::Leader(_) if member.replica.has_old_leases() => refused(ErrorCode::NotActive),
            Role::Leader(_) => None,
            Role::Follower(_) if member.log.role() == LogRole::Learner => {
                refused(ErrorCode::NotActive)
            }
            Role::Follower(following) if following.leader_slot.is_some() => {
                Some(Reply::Moved { request_id, leader: role.other_leader() })
            }
            Role::Follower(_) => refused(ErrorCode::NoLeader),
        }
    }

    #[cold]
    fn record_refusal(
        &mut self,
        sessions: &Sessions,
        session: SessionId,
        reply: Reply,
        now: Instant,
    ) {
        // Repeated redirects suggest that a client can't reach the leader. But while the leader
        // drains or waits for old leases to end, it answers `NotActive`, so even clients that reach
        // it try the followers next. Don't count those redirects.
        let has_old_leases = self.standing.replica().is_some_and(Replica::has_old_leases);
        let is_granting = !self.process.drain.is_on() && !has_old_leases;
        if is_granting && let Reply::Moved { leader: Some(leader), .. } = reply {
            self.process.redirects.record(session, leader.get(), Holders::new(sessions, None), now);
        }
    }

    fn set_memory_left(&mut self, bytes: usize) {
        self.process.capacity.set_own(bytes);
    }

    fn shrink(&mut self, bytes_left: usize, now: Instant) -> bool {
        self.process.capacity.set_own(bytes_left);
        let room_bytes = self.process.capacity.own_room_bytes(self.standing.member());
        self.standing.member_mut().is_some_and(|own| own.replica.shrink_if_sparse(room_bytes, now))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn stalls(&mut self) -> bool {
        self.as_leader().is_some_and(|mut leader| leader.stalls())
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn admit_acquire(&mut self, acquire: Acquire<'_>) -> Admission {
        let Some(mut leader) = self.as_leader() else { return only_a_leader_admits() };
        if leader.stalls() {
            return Admission::Later;
        }
        let AsLeader { process, member, .. } = leader;
        if process.drain.is_on() {
            return Admission::Never(ErrorCode::NotActive);
        }

        let rooms = process.peers.iter().filter_map(|peer| peer.room);
        let fits = process.capacity.fits_everywhere(acquire.key_count(), member, rooms);
        if fits { Admission::Now } else { Admission::Busy }
    }

    fn leader_announcement(&self) -> Option<Reply> {
        self.process.announcement(self.standing.leader_slot()?)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn acquire(
        &mut self,
        sessions: &mut Sessions,
        _current: &mut Current<'_>,
        owner: Owner,
        acquire: Acquire<'_>,
        since: u64,
        _: Instant,
    ) {
        let mut leader = self.as_leader().expect("only a leader admits requests");

        leader.member.replica.expect_keys(acquire.key_count());
        leader.leadership.unanswered_mut().add(owner, Kind::Acquire);
        sessions.begin_waiting(owner.session);
        leader.leadership.record_client(sessions, owner.session);

        leader.enqueue_request(KeyList::new().acquire(owner, acquire, since));
    }

    fn admit_renewal(&mut self, _: Option<Lease>) -> Admission {
        let Some(mut leader) = self.as_leader() else { return only_a_leader_admits() };
        if leader.stalls() { Admission::Later } else { Admission::Now }
    }

    /// Queues a request, which is answered only once its entry is applied. An immediate reply could
    /// overtake pending grants, or come from a leader that doesn't know it has been deposed.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn execute(
        &mut self,
        _: &mut Sessions,
        _current: &mut Current<'_>,
        owner: Owner,
        command: Command<'_>,
        _: Instant,
    ) {
        let mut leader = self.as_leader().expect("only a leader admits requests");
        leader.leadership.unanswered_mut().add(owner, Kind::Other);
        leader.enqueue_request(command);
    }

    fn is_undecided(&self, session: SessionId) -> bool {
        self.standing.leadership().is_some_and(|own| own.unanswered().is_undecided(session))
    }

    fn drop_waiters(&mut self, sessions: &mut Sessions, session: SessionId, _: Instant) -> bool {
        if let Some(mut member) = self.as_member() {
            member.drop_waiters(sessions, session);
        }
        false
    }

    fn reclaim(&mut self, _: &mut Sessions, owner: Owner, token: Option<Token>, _now: Instant) {
        debug_assert!(self.standing.member().is_some(), "only a member has had requests");
        if let Some(mut member) = self.as_member() {
            member.abandon(Orphan { owner, token: token.map_or(0, Token::get) });
        }
    }

    fn session_opened(&mut self, sessions: &mut Sessions, session: SessionId) {
        if let Some(leader) = self.leader_announcement() {
            sessions.post(session, leader);
        }
    }

    fn handle_timeouts(&mut self, sessions: &mut Sessions, now: Instant) {
        if let Some(mut leader) = self.as_leader() {
            leader.propose_due(now);
        }
        self.tick(sessions, now);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let next_tick = self.process.next_tick;
        match (self.standing.table().next_deadline(), self.standing.leadership()) {
            (Some(due), Some(own)) if self.process.may_propose_due(own) => Some(due.min(next_tick)),
            _ => Some(next_tick),
        }
    }

    fn set_draining(&mut self, sessions: &mut Sessions, is_on: bool, now: Instant) {
        self.request_drain(is_on, DRAIN_REQUEST_TIME_MAX, now);
        self.drive(sessions, now);
    }

    fn is_draining(&self) -> bool {
        self.process.drain.is_on()
    }

    fn stop(&mut self, sessions: &mut Sessions, _: Instant) {
        self.stop_alone(sessions);
    }

    fn is_stopped(&self) -> bool {
        self.process.is_stopping()
    }

    fn counters(&self) -> Counters {
        self.standing.replica().map(Replica::led).unwrap_or_default()
    }
}

#[cold]
fn only_a_leader_admits() -> Admission {
    debug_assert!(false, "`refusal` turns requests away unless this node is the leader");
    Admission::Never(ErrorCode::NotActive)
}

/// When a leader may propose. These take the parts of a leader, so that they work without mutable
/// access to the node.
impl Process {
    #[inline]
    fn may_propose_more(&self, leadership: &Leadership) -> bool {
        self.hand_over.stage() == Stage::Inactive
            && leadership.proposals().pending_size_bytes() < PENDING_SIZE_BYTES_MAX
    }

    fn may_propose_due(&self, leadership: &Leadership) -> bool {
        leadership.has_applied_own_entry()
            && self.may_propose_more(leadership)
            && !self.is_stopping()
    }
}

impl AsMember<'_> {
    /// Ends an open connection.
    pub(super) fn end_session(
        &mut self,
        sessions: &mut Sessions,
        session: SessionId,
        reason: EndReason,
    ) {
        self.drop_waiters(sessions, session);
        sessions.end(session, reason);
    }

    fn drop_waiters(&mut self, sessions: &mut Sessions, session: SessionId) {
        sessions.end_all_waiting(session);
        // Before the connection closes, redirect any of its waiters that a hand-over has removed,
        // so that the client can retry elsewhere.
        self.process.hand_over.redirect_session(sessions, session, self.role.other_leader());

        let Some(mut leader) = self.as_leader() else { return };
        let may_wait = leader.leadership.unanswered_mut().remove_session(session);
        // Only propose `CloseSession` if the session may have a waiter. Otherwise connections that
        // close would delay a planned stop, which waits until every entry is applied.
        if may_wait {
            leader.enqueue(Command::CloseSession { session });
        }
    }

    /// Proposes to remove all waiters. A follower has none, and does nothing.
    pub(super) fn clear_waiters(&mut self) {
        if let Some(mut leader) = self.as_leader() {
            leader.enqueue(Command::ClearWaiters);
        }
    }

    /// Revokes the lock of a request whose client will never use it. If this node isn't the leader,
    /// it asks the leader to do so.
    fn abandon(&mut self, orphan: Orphan) {
        match self.as_leader() {
            Some(mut leader) => leader.abandon(orphan),
            None => {
                mark!(FollowerReportsOrphan);
                self.member.replica.orphans_mut().add(orphan);
                self.process.reports.send_soon();
            }
        }
    }
}

impl AsLeader<'_> {
    /// Adds a command to the open batch.
    pub(super) fn enqueue(&mut self, command: Command<'_>) {
        self.enqueue_request(command);
    }

    /// Like [`Self::enqueue`], but inlined so that it is specialised for the caller's kind of
    /// command.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn enqueue_request(&mut self, command: Command<'_>) {
        self.enqueue_with(
            #[cfg_attr(not(debug_assertions), inline(always))]
            |batch| batch.push(command),
        );
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn enqueue_with(&mut self, push: impl FnOnce(&mut Batch)) {
        self.leadership.proposals_mut().push(push);
        self.process.has_work = true;
    }

    /// Returns whether requests have to wait. If so, arranges for their sessions to be woken.
    ///
    /// A new leader must first apply its own first entry. An entry before that one may withdraw an
    /// acquire that is still unread in a socket.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn stalls(&mut self) -> bool {
        if !self.process.may_propose_more(self.leadership)
            || !self.leadership.has_applied_own_entry()
        {
            self.process.has_stalled = true;
            return true;
        }
        false
    }

    /// Whether this leader can take enough new requests to be worth waking the stalled sessions.
    pub(super) fn is_ready_for_more(&self) -> bool {
        self.leadership.proposals().pending_size_bytes() < PENDING_SIZE_BYTES_MAX / 2
            && self.leadership.has_applied_own_entry()
    }

    /// Queues a bounded number of the expiries and timeouts that are due. They take effect once a
    /// majority has recorded them.
    fn propose_due(&mut self, now: Instant) {
        for _ in 0..DUE_COUNT_PER_TURN_MAX {
            if !self.process.may_propose_due(self.leadership) {
                return;
            }
            match self.member.replica.table_mut().poll_due(now) {
                Some(Due::Hold { token, key, renewal_count }) => {
                    let key = Box::<[u8]>::from(key);
                    self.enqueue(Command::ExpireHold { token, key: &key, renewal_count });
                }
                Some(Due::Lease { token, key }) => {
                    let key = Box::<[u8]>::from(key);
                    self.enqueue(Command::Expire { token, key: &key });
                }
                Some(Due::Wait { arrival }) => self.enqueue(Command::TimeOut { arrival }),
                None => return,
            }
        }
    }

    /// Proposes the oldest batch if it can, and returns whether it did.
    pub(super) fn propose(&mut self, now: Instant) -> bool {
        self.leadership.proposals_mut().propose(self.member, now)
    }

    /// Revokes the lock of a request whose client will never use it. The node remembers the request
    /// until that is applied, in case it loses the leadership first.
    pub(super) fn abandon(&mut self, orphan: Orphan) {
        self.member.replica.orphans_mut().add(orphan);
        self.end_orphan(orphan);
    }

    /// Proposes to revoke an orphan's grant by its token, or to withdraw the request if the token
    /// is unknown (0).
    pub(super) fn end_orphan(&mut self, Orphan { owner, token }: Orphan) {
        if token > 0 {
            self.enqueue(Command::Reclaim { owner, token });
        } else {
            self.enqueue(Command::Withdraw { owner, target: owner });
        }
    }

    /// Proposes to end the orphaned requests that a node has reported. Skipping them while busy is
    /// safe, because the node keeps reporting them until they have ended.
    pub(super) fn end_reported_orphans(&mut self, orphans: &[Orphan]) {
        if self.process.may_propose_more(self.leadership) {
            // No report may revoke the internal lock that implements the wait for old leases.
            orphans.iter().copied().filter(had_client).for_each(|orphan| self.end_orphan(orphan));
        }
    }
}
