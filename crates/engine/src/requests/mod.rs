//! The engine: everything between bytes and locks, without I/O.
//!
//! The caller owns the sockets and the clock. It passes in connections, their input and the time.
//! It gets back reply bytes, the sessions whose connections have to be polled, and the next
//! deadline.

pub mod access;
pub mod command;
mod intake;
mod load_shedding;
pub(crate) mod locks;
pub(crate) mod message;
mod operator;
mod renewals;
pub(crate) mod replies;
pub mod sessions;
pub(crate) mod single;
pub mod statistics;
#[cfg(test)]
pub(crate) mod tests;

use crate::limits::{DUE_COUNT_PER_TURN_MAX, FRAME_TIME_MAX, UNREAD_REPLY_TIME_MAX};
use access::logins::{ForeignKeys, Login, LoginRefusal, TokenId};
use access::rights::Rights;
use locks::Locks;
use sessions::Sessions;
use sessions::queue_position::QueueClock;
use single::local::Local;
use std::fmt;
use std::time::Duration;
use ticketing_lock_core::{Instant, LockTable, Owner, SessionId, TableLimits};
use ticketing_wire_codec::RequestFault;

pub use sessions::clients::Clients;
pub use sessions::outgoing::Outgoing;
pub use single::local::FinalState;
pub use single::persisted_limits::{Durability, Persisted};
pub use statistics::busy::{BusyCount, BusyCounts, BusyLimit};
pub use statistics::counters::Counters;

/// The configuration of an engine.
#[derive(Clone, Copy, Debug)]
pub struct EngineSettings {
    /// Maximum number of open sessions.
    pub connection_count_max: u32,
    /// Maximum number of waiting requests of one session.
    pub in_flight_count_max: u32,
    /// The capacity of the lock table.
    pub table: TableLimits,
    /// The seed for hashing lock keys. It must be secret, because clients choose the keys.
    pub hash_seed: [u8; 16],
    /// Every fencing token that the engine grants is larger than this.
    pub token_floor: u64,
    /// The limits that the state directory has recorded.
    pub persisted: Persisted,
    /// Before this time requests are answered `NotActive`.
    pub active_from: Instant,
}

/// What a connection should do after a call to [`Engine::turn`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Turn {
    /// Write the replies, unless the [`EndReason`] says that they are discarded, and then close.
    End(EndReason),
    /// Write the replies and keep reading.
    Serve,
    /// Write the replies, and read nothing until the session is woken.
    Stall,
}

/// Why the server ends a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndReason {
    /// This node has caught up by installing a snapshot, so it may have missed the withdrawal of a
    /// request on this connection.
    Behind,
    /// The client did not read its replies in time. The remaining replies are discarded.
    DrainTime,
    /// The client violated the protocol.
    Fault(RequestFault),
    /// The client did not send the rest of a request in time.
    FrameTime,
    /// The server needs the memory taken up by the client's unread replies or incomplete request.
    /// The remaining replies are discarded.
    Memory,
    /// The server is stopping.
    Shutdown,
    /// The server is stopping, and the client is not reading. The remaining replies are discarded.
    ShutdownTime,
    /// The client appears to have replaced this connection (for example, it sent a withdrawal over
    /// another one), or the operator has removed its token. The remaining replies are discarded.
    Withdrawn,
}

impl EndReason {
    /// Whether the replies that are left are written before the connection ends.
    pub const fn flushes(self) -> bool {
        !matches!(self, Self::DrainTime | Self::Memory | Self::ShutdownTime | Self::Withdrawn)
    }
}

impl fmt::Display for EndReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DrainTime => {
                let seconds = UNREAD_REPLY_TIME_MAX.as_secs();
                write!(
                    f,
                    "client has not read its replies for {seconds} s; check whether it is blocked"
                )
            }
            Self::Fault(fault) => {
                write!(f, "{fault}; use a client that supports this server's protocol version")
            }
            Self::FrameTime => {
                let seconds = FRAME_TIME_MAX.as_secs();
                write!(
                    f,
                    "client did not finish sending a request within {seconds} s; check whether it \
                     is blocked or is using a different protocol"
                )
            }
            Self::Behind => {
                f.write_str("this node has caught up with the cluster; the client should reconnect")
            }
            Self::Memory => f.write_str(
                "memory is low, and the client has not read its replies or finished sending a \
                 request; check whether it is blocked, or raise the server's memory limit",
            ),
            Self::Shutdown => f.write_str("the server is stopping"),
            Self::ShutdownTime => {
                f.write_str("the server is stopping, and the client is not reading its replies")
            }
            Self::Withdrawn => {
                f.write_str("the client has replaced this connection, or its token was removed")
            }
        }
    }
}

/// The state of a connection's unwritten replies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backlog {
    /// Replies are waiting, and either the backlog has just begun or the socket has just accepted
    /// more bytes. This restarts the deadline for the client to read them.
    Moving,
    /// Everything is written.
    None,
}

/// The protocol state of one server: its clients' sessions, and the locks behind them.
///
/// An engine does no I/O, reads no clock and never blocks. You pass in the bytes that clients have
/// sent and the current time. It gives back the bytes to reply with, the sessions that need a turn,
/// and its next deadline. By default the locks are local, and requests take effect at once. An
/// engine over a [`Node`](crate::cluster::node::Node) records each request in a log first, and
/// needs the additional calls that are described there.
///
/// # The life of a connection
///
/// 1. Call [`Self::reserve`] to get the session id for the hello. Do the handshake yourself, and
///    then call [`Self::open`]. If the handshake or `open` fails, call [`Self::cancel`].
///    A session that you open this way may use every key. The server calls the internal `open_as`
///    instead, which attaches an application's rights: its key prefixes and its connection limit.
/// 2. Pass whatever you read to [`Self::turn`], even part of a frame, and write the replies in
///    order. The [`Turn`] tells you whether to keep reading, pause or close.
/// 3. Keep replies that the socket has not accepted in an [`Outgoing`], and report their progress
///    with [`Self::set_backlog`], so that a client that stops reading times out.
/// 4. However the connection ends, call [`Self::close`] with that `Outgoing`. This takes back the
///    grants that were never sent, while the session's other locks stay held. Using the session
///    afterwards may panic.
///
/// `close` removes all of the session's waiters in one call, which delays other sessions if there
/// are many. To spread that work out, first call [`Self::leave_queues`] until it returns `false`,
/// and let other sessions have their turns in between.
///
/// A call can produce replies for any session, as when a release grants the key to a waiter. So
/// after each call that changes the engine, give every session from [`Self::drain_woken`] a turn,
/// with empty input if it has none or is stalled.
///
/// # Time
///
/// Call [`Self::handle_timeouts`] once [`Self::next_deadline`] has passed, and read the deadline
/// again after each change. A late call only makes leases and waits last longer. If the whole
/// process was paused, call [`Self::restart_deadlines`] first.
///
/// Every `now` must come from the same monotonic clock and must never go backwards, so if threads
/// share the engine, read the clock while holding its mutex. The clock may run at most 10 % fast,
/// or a lease could end while its holder still relies on it.
///
/// # Memory
///
/// The engine does not measure the memory of the process, and assumes at first that it is
/// unlimited. To set a limit, call [`Self::set_memory_left`] before each turn with the number of
/// bytes that the locks may still take. An acquire that does not fit is then answered `Busy`.
///
/// # The disk
///
/// With local locks, a state directory records only the longest lease and the highest fencing token
/// that may be granted. Whenever [`Self::wanted`] returns new limits, write and sync them, and only
/// then confirm them with [`Self::set_durability`]. Report a failed write there too, because
/// acquires beyond the old limits are stalled until you answer. After a crash, derive `token_floor`
/// and `active_from` in [`EngineSettings`] from the recorded limits, so that no token repeats and
/// all old leases can end.
///
/// # Stopping
///
/// Call [`Self::shut_down`], and keep giving turns until every session is closed.
/// [`Self::abandon_unread`] ends the sessions whose clients are not reading. Then
/// [`Self::take_final_state`] returns the locks that the next process passes to
/// [`Self::continuing`].
#[derive(Debug)]
pub struct Engine<L = Local> {
    pub(crate) sessions: Sessions,
    pub(crate) locks: L,
    connection_count_max: usize,
    in_flight_count_max: u32,
    queue_clock: QueueClock,
    allows_long_holds: bool,
    refused_renewal_count: u64,
    /// The earliest time at which [`Self::relieve`] may end more sessions to free memory.
    next_shedding_at: Instant,
}

impl Engine {
    /// An engine with local locks.
    pub fn new(settings: &EngineSettings) -> Self {
        let table = LockTable::new(settings.hash_seed, settings.table);
        Self::continuing(settings, table, Clients::default())
    }

    /// Creates an engine that takes over the grants of a stopped engine.
    pub fn continuing(settings: &EngineSettings, table: LockTable, clients: Clients) -> Self {
        let EngineSettings { connection_count_max, in_flight_count_max, .. } = *settings;
        let locks = Local::new(settings, table);
        let mut engine = Self::over(locks, connection_count_max, in_flight_count_max);
        engine.sessions.clients = clients;
        engine
    }

    /// The limits to record in the state directory next, or `None` if no write is needed.
    pub fn wanted(&self) -> Option<Persisted> {
        self.locks.wanted()
    }

    /// Reports the outcome of a write to the state directory, and wakes stalled sessions.
    pub fn set_durability(&mut self, durability: Durability) {
        self.locks.set_durability(durability);
        self.sessions.wake_stalled();
    }

    /// How much longer requests will be answered `NotActive` after startup.
    pub fn time_to_active(&self, now: Instant) -> Duration {
        self.locks.time_to_active(now)
    }

    /// The longest lease, in seconds, that can still be granted while writes to the state directory
    /// are failing, or 0 if nothing can be granted. `None` if writes are not failing.
    pub fn lease_limit(&self) -> Option<u8> {
        self.locks.lease_limit()
    }

    /// Whether the server has a state directory that records the longest lease, and so knows how
    /// long leases granted before a restart may still run.
    pub fn records_leases(&self) -> bool {
        self.locks.records_leases()
    }

    /// Moves the lock state out of the engine, so that it can be saved for the next process.
    ///
    /// # Panics
    /// If [`Self::shut_down`] was not called before.
    pub fn take_final_state(&mut self, now: Instant) -> FinalState {
        self.locks.take_final_state(std::mem::take(&mut self.sessions.clients), now)
    }
}

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<L: Locks> Engine<L> {
    /// Creates an engine on top of `locks`, which may be local or replicated.
    pub fn over(locks: L, connection_count_max: u32, in_flight_count_max: u32) -> Self {
        Self {
            sessions: Sessions::new(),
            locks,
            connection_count_max: connection_count_max as usize,
            in_flight_count_max,
            queue_clock: QueueClock::default(),
            allows_long_holds: false,
            refused_renewal_count: 0,
            next_shedding_at: Instant::from_nanos(0),
        }
    }

    /// Reserves a session id for a new connection's hello. `random` makes the id unlikely to
    /// repeat, even across processes. Returns `None` if all session indexes are in use.
    pub fn reserve(&mut self, random: u64) -> Option<SessionId> {
        self.sessions.reserve(random)
    }

    /// Frees a session that was reserved but never opened.
    pub fn cancel(&mut self, session: SessionId) {
        self.sessions.cancel(session);
    }

    /// Opens a reserved session once its connection has authenticated. Returns `false` if the
    /// connection limit has been reached, or after [`Self::shut_down`].
    pub fn open(&mut self, session: SessionId) -> bool {
        if self.sessions.open_count() >= self.connection_count_max {
            return false;
        }
        self.sessions.open(session);
        self.locks.session_opened(&mut self.sessions, session);
        true
    }

    /// Like [`Self::open`], and remembers the token and its rights.
    ///
    /// # Errors
    /// If the server or the application has reached its connection limit, or the server is
    /// stopping.
    pub fn open_as(&mut self, session: SessionId, login: Login) -> Result<(), LoginRefusal> {
        self.sessions.logins.admit(&login)?;
        if !self.open(session) {
            return Err(LoginRefusal::Server);
        }
        self.sessions.get(session).login = Some(self.sessions.logins.enter(login));
        Ok(())
    }

    /// Updates open sessions to their tokens' current rights. If `grace` is set, also ends and
    /// returns the sessions whose token has not been `accepted` for that long.
    pub fn review_logins(
        &mut self,
        accepted: &dyn Fn(&TokenId) -> Option<Login>,
        grace: Duration,
        now: Instant,
    ) -> Vec<SessionId> {
        let overdue = self.sessions.logins.review(accepted, grace, now).into_iter();
        let ended: Vec<_> = overdue.flat_map(|login| self.sessions.with_login(login)).collect();
        ended.iter().for_each(|session| self.end(*session, EndReason::Withdrawn, now));
        ended
    }

    /// The rights of a session. `None` if it is unrestricted, or not open on this server.
    pub fn rights(&self, session: SessionId) -> Option<&Rights> {
        self.sessions.rights(session).map(|rights| &**rights)
    }

    /// The requests that were refused for naming a key outside their application's prefixes.
    pub const fn foreign_keys(&self) -> &ForeignKeys {
        &self.sessions.logins.foreign_keys
    }

    /// Processes the connection's `input`, which may be empty. Appends all replies for the session
    /// to `out`, including those queued since its last turn. Replies keep the order in which they
    /// were decided, because clients use that order to infer when a lock was granted.
    pub fn turn(
        &mut self,
        session: SessionId,
        input: &[u8],
        now: Instant,
        out: &mut Vec<u8>,
    ) -> Turn {
        self.sessions.fetch(session, out);

        let turn = match self.sessions.get(session).ending {
            Some(reason) => {
                if self.sessions.waiting_count(session) > 0
                    && self.locks.drop_waiters(&mut self.sessions, session, now)
                {
                    self.sessions.wake(session.index());
                }
                if reason == EndReason::Shutdown && self.locks.is_stopped() {
                    // Refuse the requests that have arrived, so that the client knows it can retry.
                    let _ = self.process_input(session, input, now, out);
                }
                Turn::End(reason)
            }
            None => self.process_input(session, input, now, out),
        };

        self.locks.reclaim_skipped(&mut self.sessions, now);
        self.sessions.fetch(session, out);
        turn
    }

    /// Records whether the session has replies that are waiting to be written.
    pub fn set_backlog(&mut self, session: SessionId, backlog: Backlog, now: Instant) {
        self.sessions.set_backlog(session, backlog, now);
    }

    /// Removes some waiters of a session whose connection has ended. Returns `true` if more may
    /// remain, in which case other sessions should get a turn before the next call.
    pub fn leave_queues(&mut self, session: SessionId, now: Instant) -> bool {
        self.locks.drop_waiters(&mut self.sessions, session, now)
    }

    /// Closes the session and removes its waiters from their queues. Any grant whose reply was not
    /// completely written to the socket is revoked, and the lock passes to the next waiter.
    pub fn close(&mut self, session: SessionId, outgoing: &Outgoing, now: Instant) {
        while self.locks.drop_waiters(&mut self.sessions, session, now) {}
        let unfetched = self.sessions.close(session);
        let undelivered =
            outgoing.undelivered().chain(sessions::outgoing::undelivered(&unfetched, 0));
        let undelivered: Vec<_> = undelivered.collect();
        // Revoke in reverse order, because the lock table finds the newest grants first.
        for (request_id, token) in undelivered.into_iter().rev() {
            let owner = Owner { session, request_id: request_id.get() };
            self.locks.reclaim(&mut self.sessions, owner, token, now);
        }
        self.locks.reclaim_skipped(&mut self.sessions, now);
        self.sessions.recycle(unfetched);
    }

    /// Handles a bounded number of expired deadlines. If more remain, [`Self::next_deadline`]
    /// returns a time that is already due.
    pub fn handle_timeouts(&mut self, now: Instant) {
        self.sessions.uptime.tick(now);
        self.locks.handle_timeouts(&mut self.sessions, now);
        let mut count = 0;
        while count < DUE_COUNT_PER_TURN_MAX
            && let Some((session, reason)) = self.sessions.pop_overdue(now)
        {
            count += 1 + self.sessions.waiting_count(session);
            self.end(session, reason, now);
        }
    }

    /// Restarts the deadlines of incomplete frames and unread replies after the whole process was
    /// paused, because the clients did not cause that delay. Leases and waits are measured in real
    /// time and are not extended.
    pub fn restart_deadlines(&mut self, now: Instant) {
        self.sessions.restart_deadlines(now);
    }

    /// The earliest deadline.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.locks.next_deadline().into_iter().chain(self.sessions.next_deadline()).min()
    }

    /// Tells every session to write its remaining replies and close, and refuses new sessions. With
    /// local locks, all waiters are answered first.
    pub fn shut_down(&mut self, now: Instant) {
        self.connection_count_max = 0;
        self.locks.stop(&mut self.sessions, now);
        for session in self.sessions.ids() {
            self.end(session, EndReason::Shutdown, now);
        }
    }

    /// Ends the sessions that still have unwritten replies, and discards those replies. Returns the
    /// number of sessions ended.
    pub fn abandon_unread(&mut self) -> usize {
        let unread = self.sessions.unread();
        unread.iter().for_each(|session| self.sessions.end(*session, EndReason::ShutdownTime));
        unread.len()
    }

    /// Takes the indexes of the sessions whose connections have to be polled. A session is not
    /// returned again until it has had a turn.
    pub fn drain_woken(&mut self) -> std::vec::Drain<'_, u32> {
        self.sessions.drain_woken()
    }

    /// The current counters.
    pub fn counters(&self) -> Counters {
        Counters {
            in_flight: self.sessions.in_flight_count(),
            sessions: self.sessions.open_count(),
            busy: self.sessions.busy,
            unavailable: self.sessions.unavailable,
            renewals_refused: self.refused_renewal_count,
            long_holds: self.locks.table().long_hold_count(),
            ..self.locks.counters()
        }
    }

    /// Drops the session's waiters, and wakes its connection to write the replies and close. If
    /// there are too many waiters for one step, later turns drop the rest.
    fn end(&mut self, session: SessionId, reason: EndReason, now: Instant) {
        self.locks.drop_waiters(&mut self.sessions, session, now);
        self.sessions.end(session, reason);
    }
}
