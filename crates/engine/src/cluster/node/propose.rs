//! Admits client requests and proposes them to the log, along with the commands that result from
//! timeouts and closed connections. `apply.rs` sends the replies.

use super::Node;
use super::single::Service;
use crate::cluster::leader::hand_over::Stage;
use crate::cluster::leader::leadership::Leadership;
use crate::cluster::leader::unanswered::Kind;
use crate::cluster::log::batch::Batch;
use crate::cluster::log::orphans::had_client;
use crate::limits::{DRAIN_REQUEST_TIME_MAX, DUE_COUNT_PER_TURN_MAX, PENDING_SIZE_BYTES_MAX};
use crate::marks::mark;
use crate::peer::message::Orphan;
use crate::peer::version::Version;
use crate::requests::command::KeyList;
use crate::requests::locks::{Admission, Inspect, Locks};
use crate::requests::message::Acquire;
use crate::requests::replies::Current;
use crate::requests::sessions::Sessions;
use crate::requests::sessions::holders::Holders;
use crate::requests::statistics::key_log::KeyLog;
use crate::requests::{Clients, Counters, EndReason};
use ticketing_lock_core::limits::SESSION_INDEX_BITS;
use ticketing_lock_core::{Command, Due, Instant, Lease, LockTable, Owner, SessionId};
use ticketing_raft_log::Role;
use ticketing_wire_codec::{ErrorCode, Reply, RequestId, Token};

impl Inspect for Node {
    fn table(&self) -> &LockTable {
        self.replica().table()
    }

    fn key_log(&mut self) -> &mut KeyLog {
        self.member.as_mut().map_or(&mut self.empty_replica, |own| &mut own.replica).key_log()
    }

    fn identify_holders(&mut self, sessions: &Sessions) {
        if let Some(member) = &mut self.member {
            member.replica.identify_holders(sessions);
        }
    }

    fn recorded_clients(&self) -> Option<&Clients> {
        Some(self.replica().clients())
    }
}

impl Locks for Node {
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn refusal(&self, request_id: RequestId, _now: Instant) -> Option<Reply> {
        let refused = |code| Some(Reply::Refused { request_id, code });
        let is_open = self.exit.is_none() && matches!(self.single, None | Some(Service::Open));
        if !is_open {
            return refused(ErrorCode::NotActive);
        }
        let Some(log) = self.log() else { return refused(ErrorCode::NotActive) };

        match log.role() {
            // The hand-over found no successor in time, or this node was elected again afterwards.
            Role::Leader if self.is_leader() && self.hand_over.stage() == Stage::Done => {
                refused(ErrorCode::NotActive)
            }
            Role::Leader if self.replica().has_old_leases() => refused(ErrorCode::NotActive),
            Role::Leader if self.is_leader() => None,
            Role::Learner => refused(ErrorCode::NotActive),
            _ if self.leader_slot.is_some() => {
                Some(Reply::Moved { request_id, leader: self.other_leader() })
            }
            _ => refused(ErrorCode::NoLeader),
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
        // it try the followers next. Don't count those redirects. (A draining leader keeps its
        // clients by announcing itself after each refusal, but releases up to 0.1.5 don't.)
        let is_granting = !self.drain.is_on() && !self.replica().has_old_leases();
        if is_granting && let Reply::Moved { leader: Some(leader), .. } = reply {
            self.redirects.record(session, leader.get(), Holders::new(sessions, None), now);
        }
    }

    fn set_memory_left(&mut self, bytes: usize) {
        self.capacity.set_own(bytes);
    }

    fn shrink(&mut self, bytes_left: usize, now: Instant) -> bool {
        self.capacity.set_own(bytes_left);
        let room_bytes = self.capacity.own_room_bytes(self.log(), self.replica());
        self.member.as_mut().is_some_and(|own| own.replica.shrink_if_sparse(room_bytes, now))
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn stalls(&mut self) -> bool {
        if !self.may_propose_more() || !self.is_up_to_date() {
            self.has_stalled = true;
            return true;
        }
        false
    }

    #[inline]
    fn supports_withdrawals(&self) -> bool {
        self.replica().version().has_withdrawals()
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn admit_acquire(&mut self, acquire: Acquire<'_>) -> Admission {
        if self.stalls() {
            return Admission::Later;
        }
        if self.drain.is_on() {
            return Admission::Never(ErrorCode::NotActive);
        }

        let key_count = acquire.key_count();
        let rooms = self.peers.iter().filter_map(|peer| peer.room);
        let fits = self.capacity.fits_everywhere(key_count, self.log(), self.replica(), rooms);
        if fits { Admission::Now } else { Admission::Busy }
    }

    fn leader_announcement(&self) -> Option<Reply> {
        (self.leader_slot.is_some() && self.single.is_none()).then(|| self.leader_reply())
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
        let leadership = self.leadership.as_mut().expect("only a leader admits requests");
        let member = self.member.as_mut().expect("a leader is a member");

        member.replica.expect_keys(acquire.key_count());
        leadership.unanswered_mut().add(owner, Kind::Acquire);
        sessions.begin_waiting(owner.session);
        if member.replica.version().records_clients() {
            leadership.record_client(sessions, owner.session);
        }

        self.enqueue_request(KeyList::new().acquire(owner, acquire, since));
    }

    fn admit_renewal(&mut self, _: Option<Lease>) -> Admission {
        if self.stalls() {
            return Admission::Later;
        }
        if self.replica().version().has_long_holds() {
            return Admission::Now;
        }
        // `BadKey` (`E` 1) makes a client give up on a new long hold. If the cluster is about to
        // agree on a version with long holds, reply `NotActive` instead, so that the client
        // retries.
        let is_coming =
            self.versions.own().has_long_holds() && self.peers.all_support(Version::has_long_holds);
        Admission::Never(if is_coming { ErrorCode::NotActive } else { ErrorCode::BadKey })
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
        let leadership = self.leadership.as_mut().expect("only a leader admits requests");
        leadership.unanswered_mut().add(owner, Kind::Other);
        self.enqueue_request(command);
    }

    fn is_undecided(&self, session: SessionId) -> bool {
        self.leadership.as_ref().is_some_and(|own| own.unanswered().is_undecided(session))
    }

    fn drop_waiters(&mut self, sessions: &mut Sessions, session: SessionId, _: Instant) -> bool {
        sessions.end_all_waiting(session);
        let leadership = self.leadership.as_mut();
        let may_wait = leadership.is_some_and(|own| own.unanswered_mut().remove_session(session));
        // Before the connection closes, redirect any of its waiters that a hand-over has removed,
        // so that the client can retry elsewhere.
        self.hand_over.redirect_session(sessions, session, self.other_leader());
        // Only propose `CloseSession` if the session may have a waiter. Otherwise connections that
        // close would delay a planned stop, which waits until every entry is applied.
        if may_wait {
            self.enqueue(Command::CloseSession { session });
        }
        false
    }

    fn reclaim(&mut self, _: &mut Sessions, owner: Owner, token: Option<Token>, _now: Instant) {
        self.abandon(Orphan { owner, token: token.map_or(0, Token::get) });
    }

    /// Returns the random part of a session id. Protocol version 1 rejects ids with anything but
    /// the 20-bit index in their low half, so under that version the random bits go in the high
    /// half.
    fn unique_bits(&self, random: u64) -> u64 {
        let is_narrow = !self.replica().version().has_wide_session_ids();
        if is_narrow { random << (u32::BITS - SESSION_INDEX_BITS) } else { random }
    }

    fn session_opened(&mut self, sessions: &mut Sessions, session: SessionId) {
        self.announce_leader(sessions, session);
    }

    fn handle_timeouts(&mut self, sessions: &mut Sessions, now: Instant) {
        self.propose_due(now);
        self.tick(sessions, now);
    }

    fn next_deadline(&self) -> Option<Instant> {
        match self.replica().table().next_deadline() {
            Some(due) if self.may_propose_due() => Some(due.min(self.next_tick)),
            _ => Some(self.next_tick),
        }
    }

    fn set_draining(&mut self, sessions: &mut Sessions, is_on: bool, now: Instant) {
        self.request_drain(is_on, DRAIN_REQUEST_TIME_MAX, now);
        self.drive(sessions, now);
    }

    fn is_draining(&self) -> bool {
        self.drain.is_on()
    }

    fn stop(&mut self, sessions: &mut Sessions, _: Instant) {
        self.stop_alone(sessions);
    }

    fn is_stopped(&self) -> bool {
        self.is_stopping()
    }

    fn counters(&self) -> Counters {
        self.replica().led()
    }
}

impl Node {
    /// Adds a command to the open batch. Does nothing unless this node is the leader.
    pub(super) fn enqueue(&mut self, command: Command<'_>) {
        self.enqueue_request(command);
    }

    /// Like [`Self::enqueue`], but inlined so that it is specialised for the caller's kind of
    /// command.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn enqueue_request(&mut self, command: Command<'_>) {
        let Some(member) = &self.member else { return };
        let version = member.replica.version();
        self.enqueue_with(
            #[cfg_attr(not(debug_assertions), inline(always))]
            |batch| batch.push(command, version),
        );
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(super) fn enqueue_with(&mut self, push: impl FnOnce(&mut Batch)) {
        if let Some(leadership) = &mut self.leadership {
            leadership.proposals_mut().push(push);
            self.has_work = true;
        }
    }

    pub(super) fn pending_size_bytes(&self) -> usize {
        self.leadership.as_ref().map_or(0, |own| own.proposals().pending_size_bytes())
    }

    fn may_propose_more(&self) -> bool {
        self.hand_over.stage() == Stage::Inactive
            && self.pending_size_bytes() < PENDING_SIZE_BYTES_MAX
    }

    fn may_propose_due(&self) -> bool {
        self.leadership.as_ref().is_some_and(Leadership::has_applied_own_entry)
            && self.may_propose_more()
            && !self.is_stopping()
    }

    /// Whether a new leader is ready for requests. Always `true` on other nodes.
    ///
    /// The leader must first apply all entries of earlier terms, because one of them may withdraw
    /// an acquire that is still unread in a socket. Under protocol version 4, a majority must also
    /// have recorded the maximum lease length.
    pub(super) fn is_up_to_date(&self) -> bool {
        self.leadership.as_ref().is_none_or(Leadership::has_applied_own_entry)
            && !self.awaits_lease_confirmations()
    }

    /// Queues a bounded number of the expiries and timeouts that are due. They take effect once a
    /// majority has recorded them.
    fn propose_due(&mut self, now: Instant) {
        for _ in 0..DUE_COUNT_PER_TURN_MAX {
            if !self.may_propose_due() {
                return;
            }
            match self.member.as_mut().and_then(|own| own.replica.table_mut().poll_due(now)) {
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

    pub(super) fn propose(&mut self, now: Instant) -> bool {
        let (Some(member), Some(leadership)) = (&mut self.member, &mut self.leadership) else {
            return false;
        };
        leadership.proposals_mut().propose(member, now)
    }

    /// Raises the fencing token floor to the wall clock once per term, so that a cluster restored
    /// from a backup doesn't repeat tokens. This needs protocol version 5, because nodes of version
    /// 4 could start a new epoch below the raised floor.
    pub(super) fn raise_token_floor(&mut self, now: Instant) {
        if self.replica().version().has_durable_log()
            && self.leadership.as_mut().is_some_and(Leadership::take_token_floor_raise)
        {
            let floor = self.settings.bootstrap.clock_floor(now);
            self.enqueue(Command::RaiseTokenFloor { floor });
        }
    }

    /// Ends an open connection.
    pub(super) fn end_session(
        &mut self,
        sessions: &mut Sessions,
        session: SessionId,
        reason: EndReason,
        now: Instant,
    ) {
        self.drop_waiters(sessions, session, now);
        sessions.end(session, reason);
    }

    /// Revokes the lock of a request whose client will never use it. If this node isn't the leader,
    /// it asks the leader to do so.
    pub(super) fn abandon(&mut self, orphan: Orphan) {
        debug_assert!(self.member.is_some(), "only a member has had requests");
        let Some(member) = &mut self.member else { return };
        member.replica.orphans_mut().add(orphan);
        if self.is_leader() {
            self.end_orphan(orphan);
        } else {
            mark!(FollowerReportsOrphan);
            self.reports.send_soon();
        }
    }

    /// Proposes to revoke an orphan's grant by its token, or to withdraw the request if the token
    /// is unknown (0). A withdrawal is only possible once all members support it.
    pub(super) fn end_orphan(&mut self, Orphan { owner, token }: Orphan) {
        if token > 0 {
            self.enqueue(Command::Reclaim { owner, token });
        } else if self.supports_withdrawals() {
            self.enqueue(Command::Withdraw { owner, target: owner });
        }
    }

    /// Proposes to end the orphaned requests that a node has reported. Skipping them while busy is
    /// safe, because the node keeps reporting them until they have ended.
    pub(super) fn end_reported_orphans(&mut self, orphans: &[Orphan]) {
        if self.may_propose_more() {
            // Older nodes also report the internal lock that implements the wait for old leases,
            // which must not be revoked.
            orphans.iter().copied().filter(had_client).for_each(|orphan| self.end_orphan(orphan));
        }
    }
}
