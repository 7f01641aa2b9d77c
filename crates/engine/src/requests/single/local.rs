//! The locks of a single server that isn't durable: requests take effect at once.

use super::persisted_limits::{Durability, Persisted, PersistedLimits};
use crate::limits::{DUE_COUNT_PER_TURN_MAX, LEAVING_COUNT_PER_TURN_MAX, SKIP_COUNT_PER_TURN_MAX};
use crate::requests::command::KeyList;
use crate::requests::locks::{Admission, Inspect, Locks};
use crate::requests::message::Acquire;
use crate::requests::replies::{Cause, Current, Grants, Replies};
use crate::requests::sessions::Sessions;
use crate::requests::sessions::clients::Clients;
use crate::requests::sessions::holders::Holders;
use crate::requests::statistics::counters::Counting;
use crate::requests::statistics::key_log::{KeyLog, KeyLogging};
use crate::requests::{Counters, EngineSettings};
use std::collections::VecDeque;
use std::time::Duration;
use ticketing_lock_core::{Command, Instant, Lease, LockTable, Owner, SessionId};
use ticketing_wire_codec::limits::TOKEN_MIN;
use ticketing_wire_codec::{ErrorCode, Reply, RequestId, Token};

/// What a stopped server leaves to its successor.
#[derive(Debug)]
pub struct FinalState {
    /// The lease limit to record for the next process, and the last fencing token.
    pub persisted: Persisted,
    /// How long the leases of this server's own predecessor may still run.
    pub lease_time_left: Duration,
    /// All grants. There are no waiters any more.
    pub table: LockTable,
    /// The known clients, used to look up who holds each grant.
    pub clients: Clients,
    /// When the server stopped, on the lock table's clock.
    pub stopped_at: Instant,
}

/// The lock table of a single server and the limits for its grants.
#[derive(Debug)]
pub struct Local {
    table: LockTable,
    counters: Counters,
    key_log: KeyLog,
    grants: Grants,
    active_from: Instant,
    persisted: PersistedLimits,
    is_stopped: bool,
    is_draining: bool,
    has_renewed: bool,
}

impl Local {
    /// Creates a single server's lock state, taking over any grants in `table`.
    pub fn new(settings: &EngineSettings, mut table: LockTable) -> Self {
        // Tokens start above `TOKEN_MIN`, because a withdrawal is encoded as a release with a lower
        // number, the request id, in its token field.
        let floor = settings.token_floor.max(TOKEN_MIN).max(table.token_last());
        let now = Instant::from_nanos(0);
        for command in
            [Command::Configure { limits: settings.table }, Command::RaiseTokenFloor { floor }]
        {
            table.apply(command, now, &mut |_| {});
        }

        Self {
            table,
            counters: Counters::default(),
            key_log: KeyLog::default(),
            grants: Grants { token_last: floor, skipped: VecDeque::new() },
            active_from: settings.active_from,
            persisted: PersistedLimits::new(settings.persisted, settings.active_from),
            is_stopped: false,
            is_draining: false,
            has_renewed: false,
        }
    }

    pub fn wanted(&self) -> Option<Persisted> {
        self.persisted.wanted(self.grants.token_last)
    }

    pub fn set_durability(&mut self, durability: Durability) {
        self.persisted.set_durability(durability);
    }

    /// Whether a state directory records the longest lease, for the next process to wait out.
    pub(crate) fn records_leases(&self) -> bool {
        self.persisted.is_limited()
    }

    pub fn lease_limit(&self) -> Option<u8> {
        self.persisted.lease_limit(self.grants.token_last)
    }

    /// Moves the lock state out of a stopped server. Nothing can be granted or released afterwards.
    pub fn take_final_state(&mut self, clients: Clients, now: Instant) -> FinalState {
        assert!(self.is_stopped, "the table must not change any more");
        let empty = LockTable::new([0; 16], self.table.limits());
        FinalState {
            persisted: self.persisted.last(self.grants.token_last),
            lease_time_left: self.time_to_active(now),
            table: std::mem::replace(&mut self.table, empty),
            clients,
            stopped_at: now,
        }
    }

    pub fn time_to_active(&self, now: Instant) -> Duration {
        now.until(self.active_from)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn apply<'o>(
        &mut self,
        sessions: &mut Sessions,
        current: Option<&mut Current<'o>>,
        command: Command<'_>,
        now: Instant,
    ) {
        let (table, mut events) = self.table_and_sink(sessions, current, Cause::of(&command), now);
        table.apply(command, now, &mut events);
    }

    /// Returns the lock table, and the sink that counts, logs and answers its events.
    #[cfg_attr(not(debug_assertions), inline(always))]
    fn table_and_sink<'a, 'o>(
        &'a mut self,
        sessions: &'a mut Sessions,
        current: Option<&'a mut Current<'o>>,
        cause: Cause,
        now: Instant,
    ) -> (&'a mut LockTable, Counting<'a, KeyLogging<'a, Replies<'a, 'o>>>) {
        let Self { table, counters, key_log, grants, .. } = self;
        let next = Replies::new(sessions, grants, current, cause, now);
        (table, Counting(counters, KeyLogging { log: key_log, is_own: true, next }))
    }

    /// Whether the acquire will fail at once. See [`LockTable::refuses`].
    fn refuses(&self, acquire: Acquire<'_>) -> bool {
        self.table.refuses(acquire.wait_seconds, KeyList::new().of(acquire.keys))
    }
}

impl Inspect for Local {
    fn table(&self) -> &LockTable {
        &self.table
    }

    fn key_log(&mut self) -> &mut KeyLog {
        &mut self.key_log
    }

    fn identify_holders(&mut self, sessions: &Sessions) {
        self.key_log.identify(Holders::new(sessions, None));
    }
}

impl Locks for Local {
    fn refusal(&self, request_id: RequestId, now: Instant) -> Option<Reply> {
        let code = ErrorCode::NotActive;
        let is_active = now >= self.active_from && !self.is_stopped;
        (!is_active).then_some(Reply::Refused { request_id, code })
    }

    #[inline]
    fn set_memory_left(&mut self, bytes: usize) {
        self.table.set_memory_left(bytes);
    }

    fn shrink(&mut self, bytes_left: usize, now: Instant) -> bool {
        self.table.shrink_if_sparse(bytes_left, now)
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn admit_acquire(&mut self, acquire: Acquire<'_>) -> Admission {
        let lease_seconds = acquire.lease_seconds;
        if self.is_draining {
            return Admission::Never(ErrorCode::NotActive);
        }
        // An acquire that will fail anyway doesn't have to wait for higher limits on disk.
        if self.persisted.covers(lease_seconds, self.grants.token_last) || self.refuses(acquire) {
            Admission::Now
        } else {
            self.persisted.want(lease_seconds)
        }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn acquire(
        &mut self,
        sessions: &mut Sessions,
        current: &mut Current<'_>,
        owner: Owner,
        acquire: Acquire<'_>,
        since: u64,
        now: Instant,
    ) {
        let before = (self.grants.token_last, sessions.in_flight_count());
        let mut keys = KeyList::new();
        self.apply(sessions, Some(current), keys.acquire(owner, acquire, since), now);
        if self.persisted.is_limited()
            && before != (self.grants.token_last, sessions.in_flight_count())
        {
            self.persisted.record_use(acquire.wait_seconds, acquire.lease_seconds, now);
        }
    }

    /// As with a new grant, the limits on disk must cover the lease. Until this run has written its
    /// limits, a power cut could restore the previous run's saved locks with their old remaining
    /// time, which would undo the renewal.
    fn admit_renewal(&mut self, lease: Option<Lease>) -> Admission {
        let Some(Lease { seconds, .. }) = lease else { return Admission::Now };
        if !self.persisted.covers(seconds, self.grants.token_last) {
            return self.persisted.want(seconds);
        }
        if !self.table.reserve_long_holds() {
            return Admission::Busy;
        }
        // Each run's saved locks are identified by its last token, so even a run that only renews
        // leases must use up a token.
        if !std::mem::replace(&mut self.has_renewed, true) {
            self.grants.token_last += 1;
            let command = Command::RaiseTokenFloor { floor: self.grants.token_last };
            self.table.apply(command, Instant::from_nanos(0), &mut |_| {});
        }
        Admission::Now
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn execute(
        &mut self,
        sessions: &mut Sessions,
        current: &mut Current<'_>,
        _: Owner,
        command: Command<'_>,
        now: Instant,
    ) {
        self.apply(sessions, Some(current), command, now);
    }

    fn drop_waiters(&mut self, sessions: &mut Sessions, session: SessionId, now: Instant) -> bool {
        let (table, mut events) = self.table_and_sink(sessions, None, Cause::Other, now);
        table.drop_newest_waiters(session, LEAVING_COUNT_PER_TURN_MAX, now, &mut events)
    }

    fn reclaim(
        &mut self,
        sessions: &mut Sessions,
        owner: Owner,
        token: Option<Token>,
        now: Instant,
    ) {
        // `None` means that the outcome is unknown, which never happens on a single server.
        let Some(token) = token else { return };
        let command = Command::Reclaim { owner, token: token.get() };
        self.apply(sessions, None, command, now);
    }

    /// Revokes the grants made to frozen waiters. Each freed key may pass to another frozen waiter,
    /// so one call revokes at most `SKIP_COUNT_PER_TURN_MAX` and leaves the rest to a later turn.
    fn reclaim_skipped(&mut self, sessions: &mut Sessions, now: Instant) {
        for _ in 0..SKIP_COUNT_PER_TURN_MAX {
            let Some((owner, token)) = self.grants.skipped.pop_front() else { return };
            self.reclaim(sessions, owner, Token::new(token), now);
        }
        if let Some((owner, _)) = self.grants.skipped.back()
            && sessions.is_open(owner.session)
        {
            sessions.wake(owner.session.index());
        }
    }

    fn handle_timeouts(&mut self, sessions: &mut Sessions, now: Instant) {
        let (table, mut events) = self.table_and_sink(sessions, None, Cause::Other, now);
        table.apply_due(now, DUE_COUNT_PER_TURN_MAX, &mut events);
        self.identify_holders(sessions);
        self.reclaim_skipped(sessions, now);
        self.persisted.review(|| self.table.longest_lease(), now);
    }

    fn next_deadline(&self) -> Option<Instant> {
        let is_skipping = !self.grants.skipped.is_empty();
        if is_skipping { Some(Instant::from_nanos(0)) } else { self.table.next_deadline() }
    }

    fn set_draining(&mut self, sessions: &mut Sessions, is_on: bool, now: Instant) {
        self.is_draining = is_on;
        if is_on {
            self.apply(sessions, None, Command::ClearWaiters, now);
        }
    }

    fn is_draining(&self) -> bool {
        self.is_draining
    }

    fn stop(&mut self, sessions: &mut Sessions, now: Instant) {
        self.is_stopped = true;
        self.apply(sessions, None, Command::ClearWaiters, now);
        // Revoke the grants of skipped waiters now, or the next process would restore them and
        // block their keys for a whole lease.
        while !self.grants.skipped.is_empty() {
            self.reclaim_skipped(sessions, now);
        }
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    fn counters(&self) -> Counters {
        self.counters
    }
}
