//! Wraps the single-server and cluster engines in one enum. Dispatch happens once per batch of
//! input rather than once per request.

use std::net::SocketAddr;
use std::time::Duration;
use ticketing_engine::cluster::node::Node;
use ticketing_engine::requests::access::logins::open::OpenSessions;
use ticketing_engine::requests::access::logins::{ForeignKeys, Login, LoginRefusal, TokenId};
use ticketing_engine::requests::sessions::clients::ClientInfo;
use ticketing_engine::requests::sessions::holders::Holders;
use ticketing_engine::requests::statistics::busy_keys::BusyKey;
use ticketing_engine::requests::statistics::expiries::ExpiryReport;
use ticketing_engine::requests::{
    Backlog, Counters, Durability, Engine, FinalState, Outgoing, Persisted, Turn,
};
use ticketing_lock_core::{Instant, LockTable, SessionId};
use ticketing_wire_codec::Token;

pub(crate) enum Engines {
    /// A node of a cluster, or a durable single server.
    Cluster(Box<Engine<Node>>),
    Single(Box<Engine>),
}

macro_rules! either {
    ($self:expr, $engine:ident => $call:expr) => {
        match $self {
            Engines::Cluster($engine) => $call,
            Engines::Single($engine) => $call,
        }
    };
}

impl Engines {
    pub(crate) fn reserve(&mut self, random: u64) -> Option<SessionId> {
        either!(self, engine => engine.reserve(random))
    }

    pub(crate) fn cancel(&mut self, session: SessionId) {
        either!(self, engine => engine.cancel(session));
    }

    pub(crate) fn open_as(&mut self, session: SessionId, login: Login) -> Result<(), LoginRefusal> {
        either!(self, engine => engine.open_as(session, login))
    }

    pub(crate) fn review_logins(
        &mut self,
        accepted: &dyn Fn(&TokenId) -> Option<Login>,
        grace: Option<Duration>,
        now: Instant,
    ) -> Vec<SessionId> {
        either!(self, engine => engine.review_logins(accepted, grace, now))
    }

    pub(crate) fn logins(&mut self) -> Vec<(Login, u32)> {
        either!(self, engine => OpenSessions::of(engine).logins())
    }

    pub(crate) fn sessions_of(&mut self, application: Option<&str>) -> Vec<(SessionId, bool)> {
        either!(self, engine => OpenSessions::of(engine).list(application))
    }

    pub(crate) fn end_lost(&mut self, session: SessionId, now: Instant) -> bool {
        either!(self, engine => OpenSessions::of(engine).end_lost(session, now))
    }

    pub(crate) fn foreign_keys(&self) -> &ForeignKeys {
        either!(self, engine => engine.foreign_keys())
    }

    pub(crate) fn turn(
        &mut self,
        session: SessionId,
        input: &[u8],
        now: Instant,
        out: &mut Vec<u8>,
    ) -> Turn {
        either!(self, engine => engine.turn(session, input, now, out))
    }

    #[inline]
    pub(crate) fn set_memory_left(&mut self, bytes: usize) {
        either!(self, engine => engine.set_memory_left(bytes));
    }

    pub(crate) fn shrink_step(&mut self, bytes_left: usize, now: Instant) -> bool {
        either!(self, engine => engine.shrink_step(bytes_left, now))
    }

    pub(crate) fn relieve(&mut self, excess_bytes: usize, now: Instant) {
        either!(self, engine => engine.relieve(excess_bytes, now));
    }

    pub(crate) fn set_backlog(&mut self, session: SessionId, backlog: Backlog, now: Instant) {
        either!(self, engine => engine.set_backlog(session, backlog, now));
    }

    pub(crate) fn leave_queues(&mut self, session: SessionId, now: Instant) -> bool {
        either!(self, engine => engine.leave_queues(session, now))
    }

    pub(crate) fn set_large_part(
        &mut self,
        session: SessionId,
        has_large_part: bool,
        now: Instant,
    ) {
        either!(self, engine => engine.set_large_part(session, has_large_part, now));
    }

    pub(crate) fn close(&mut self, session: SessionId, outgoing: &Outgoing, now: Instant) {
        either!(self, engine => engine.close(session, outgoing, now));
    }

    pub(crate) fn handle_timeouts(&mut self, now: Instant) {
        either!(self, engine => engine.handle_timeouts(now));
    }

    pub(crate) fn restart_deadlines(&mut self, now: Instant) {
        either!(self, engine => engine.restart_deadlines(now));
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        either!(self, engine => engine.next_deadline())
    }

    pub(crate) fn shut_down(&mut self, now: Instant) {
        either!(self, engine => engine.shut_down(now));
    }

    pub(crate) fn abandon_unread(&mut self) -> usize {
        either!(self, engine => engine.abandon_unread())
    }

    pub(crate) fn drain_woken(&mut self) -> std::vec::Drain<'_, u32> {
        either!(self, engine => engine.drain_woken())
    }

    pub(crate) fn table(&self) -> &LockTable {
        either!(self, engine => engine.table())
    }

    pub(crate) fn holders(&self) -> Holders<'_> {
        either!(self, engine => engine.holders())
    }

    pub(crate) fn take_skipped(&mut self, now: Instant) -> Vec<(ClientInfo, Duration)> {
        either!(self, engine => engine.take_skipped(now))
    }

    pub(crate) fn take_busy_keys(&mut self, now: Instant) -> Vec<BusyKey> {
        either!(self, engine => engine.take_busy_keys(now))
    }

    pub(crate) fn take_expiries(&mut self, now: Instant) -> ExpiryReport {
        either!(self, engine => engine.take_expiries(now))
    }

    pub(crate) fn record_client(
        &mut self,
        session: SessionId,
        address: SocketAddr,
        is_short: bool,
    ) {
        either!(self, engine => engine.record_client(session, address, is_short));
    }

    pub(crate) fn free(&mut self, key: &[u8], token: Token, now: Instant) -> Option<ClientInfo> {
        either!(self, engine => engine.free(key, token, now))
    }

    pub(crate) fn set_draining(&mut self, is_on: bool, now: Instant) {
        either!(self, engine => engine.set_draining(is_on, now));
    }

    pub(crate) fn is_draining(&self) -> bool {
        either!(self, engine => engine.is_draining())
    }

    /// Whether lease lengths are recorded, so that the server knows how long leases granted before
    /// a restart may still run.
    pub(crate) fn records_leases(&self) -> bool {
        match self {
            Self::Cluster(_) => true,
            Self::Single(engine) => engine.records_leases(),
        }
    }

    pub(crate) fn counters(&self) -> Counters {
        either!(self, engine => engine.counters())
    }

    /// Whether a non-durable single server needs to persist new lease and token limits.
    pub(crate) fn wants_disk(&self) -> bool {
        self.wanted().is_some()
    }

    /// The lease and token limits, if any, that a non-durable single server must persist.
    pub(crate) fn wanted(&self) -> Option<Persisted> {
        match self {
            Self::Cluster(_) => None,
            Self::Single(engine) => engine.wanted(),
        }
    }

    /// How much longer a single server must wait at startup, usually for old leases to expire.
    pub(crate) fn time_to_active(&self, now: Instant) -> Duration {
        match self {
            Self::Cluster(engine) if engine.is_single() => engine.time_to_active(now),
            Self::Cluster(_) => Duration::ZERO,
            Self::Single(engine) => engine.time_to_active(now),
        }
    }

    pub(crate) fn set_durability(&mut self, durability: Durability) {
        if let Self::Single(engine) = self {
            engine.set_durability(durability);
        }
    }

    /// The longest lease, in seconds, that a non-durable single server still grants while writes to
    /// its state directory are failing. `None` otherwise.
    pub(crate) fn lease_limit(&self) -> Option<u8> {
        match self {
            Self::Cluster(_) => None,
            Self::Single(engine) => engine.lease_limit(),
        }
    }

    /// Takes the lock table out of a stopped single server, to be saved for the next run.
    pub(crate) fn take_final_state(&mut self, now: Instant) -> Option<FinalState> {
        match self {
            Self::Cluster(engine) => engine.take_final_state(now),
            Self::Single(engine) => Some(engine.take_final_state(now)),
        }
    }

    pub(crate) fn cluster(&mut self) -> Option<&mut Engine<Node>> {
        match self {
            Self::Cluster(engine) => Some(engine),
            Self::Single(_) => None,
        }
    }
}
