//! What operators, the log and the server's own tasks ask of the engine.

use super::Shared;
use super::engines::{Engines, either};
use crate::os::memory;
use std::time::Duration;
use ticketing_engine::requests::access::logins::open::OpenSessions;
use ticketing_engine::requests::access::logins::{Login, TokenId};
use ticketing_engine::requests::sessions::clients::ClientInfo;
use ticketing_engine::requests::sessions::holders::Holders;
use ticketing_engine::requests::statistics::busy_keys::BusyKey;
use ticketing_engine::requests::statistics::expiries::ExpiryReport;
use ticketing_engine::requests::statistics::grants::GrantRecord;
use ticketing_engine::requests::{Counters, Durability, FinalState, Persisted};
use ticketing_lock_core::{Instant, LockTable};
use ticketing_wire_codec::Token;

impl Shared {
    /// Applies each token's current rights to its open sessions, but treats a token that has left
    /// the rights file as removed. If `grace` is set, also ends the sessions whose token was
    /// removed at least that long ago, and returns their clients.
    pub(crate) fn review_logins(
        &self,
        accepted: &dyn Fn(&TokenId) -> Option<Login>,
        grace: Duration,
    ) -> Vec<ClientInfo> {
        self.change(|state, now| {
            either!(&mut state.engine, |engine| {
                let ended = engine.review_logins(accepted, grace, now).into_iter();
                ended.map(|session| engine.holders().of_session(session)).collect()
            })
        })
    }

    /// The logins in use, each with its number of open sessions. A login may appear more than once.
    pub(crate) fn logins(&self) -> Vec<(Login, u32)> {
        either!(&mut self.lock().engine, |engine| OpenSessions::of(engine).logins())
    }

    /// Calls `read` with the lock table and its clients' details, blocking all requests meanwhile.
    pub(crate) fn read_locks<T>(
        &self,
        read: impl FnOnce(&LockTable, Holders<'_>, Instant) -> T,
    ) -> T {
        let state = self.lock();
        let (table, holders) = either!(&state.engine, |engine| (engine.table(), engine.holders()));
        read(table, holders, self.clock.now())
    }

    /// Revokes the grant that holds this key with this token, and returns its holder, if any. On a
    /// server with a log, this only takes effect once it is committed.
    pub(crate) fn free(&self, key: &[u8], token: Token) -> Option<ClientInfo> {
        self.change(|state, now| either!(&mut state.engine, |engine| engine.free(key, token, now)))
    }

    /// Takes the expired locks that have to be logged.
    pub(crate) fn take_expiries(&self) -> ExpiryReport {
        either!(&mut self.lock().engine, |engine| engine.take_expiries(self.clock.now()))
    }

    /// Takes the busy keys that have to be logged.
    pub(crate) fn take_busy_keys(&self) -> Vec<BusyKey> {
        either!(&mut self.lock().engine, |engine| engine.take_busy_keys(self.clock.now()))
    }

    /// See [`ticketing_engine::requests::Engine::log_grants`].
    pub(crate) fn log_grants<'a>(&self, prefixes: impl Iterator<Item = &'a str>) {
        either!(&mut self.lock().engine, |engine| engine.log_grants(prefixes));
    }

    /// See [`ticketing_engine::requests::Engine::take_grants`].
    pub(crate) fn take_grants(&self, count_max: usize, out: &mut Vec<GrantRecord>) -> u64 {
        either!(&mut self.lock().engine, |engine| engine.take_grants(count_max, out))
    }

    /// Whether this is a cluster node that knows no leader.
    pub(crate) fn is_leaderless(&self) -> bool {
        self.lock().engine.cluster().is_some_and(|engine| {
            !engine.is_single() && engine.status(self.clock.now()).leader_slot().is_none()
        })
    }

    /// Takes the unresponsive clients that were skipped in a queue and have yet to be logged, each
    /// with how long it had been silent.
    pub(crate) fn take_skipped(&self) -> Vec<(ClientInfo, Duration)> {
        either!(&mut self.lock().engine, |engine| engine.take_skipped(self.clock.now()))
    }

    /// Begins or cancels a drain.
    pub(crate) fn set_draining(&self, is_on: bool) {
        self.change(|state, now| {
            either!(&mut state.engine, |engine| engine.set_draining(is_on, now))
        });
    }

    pub(crate) fn is_draining(&self) -> bool {
        either!(&self.lock().engine, |engine| engine.is_draining())
    }

    /// Whether lease lengths are recorded, so that the server knows how long leases granted before
    /// a restart may still run.
    pub(crate) fn records_leases(&self) -> bool {
        let Engines::Single(engine) = &self.lock().engine else { return true };
        engine.records_leases()
    }

    /// Does one step of freeing the lock table's unused memory. Returns whether it made progress.
    pub(crate) fn shrink_step(&self) -> bool {
        let Ok(_table_layout) = self.table_layout.try_write() else { return false };
        self.change(|state, now| {
            let bytes_left = memory::left_for_locks_bytes();
            either!(&mut state.engine, |engine| engine.shrink_step(bytes_left, now))
        })
    }

    /// Ends every session.
    pub(crate) fn shut_down(&self) {
        self.change(|state, now| either!(&mut state.engine, |engine| engine.shut_down(now)));
    }

    /// After [`Self::shut_down`], ends the sessions with unwritten replies. Returns how many.
    pub(crate) fn abandon_unread(&self) -> usize {
        self.change(|state, _| either!(&mut state.engine, |engine| engine.abandon_unread()))
    }

    pub(crate) fn wanted(&self) -> Option<Persisted> {
        self.lock().engine.wanted()
    }

    pub(crate) fn set_durability(&self, durability: Durability) {
        self.change(|state, _| {
            if let Engines::Single(engine) = &mut state.engine {
                engine.set_durability(durability);
            }
        });
    }

    /// Takes the lock table out of a stopped single server, so that it can be saved for the next
    /// run. `None` if a durable server still has log entries to apply.
    pub(crate) fn take_final_state(&self) -> Option<FinalState> {
        self.change(|state, now| match &mut state.engine {
            Engines::Cluster(engine) => engine.take_final_state(now),
            Engines::Single(engine) => Some(engine.take_final_state(now)),
        })
    }

    pub(crate) fn counters(&self) -> Counters {
        either!(&self.lock().engine, |engine| engine.counters())
    }

    /// How much longer a single server must wait at startup, usually for old leases to expire.
    pub(crate) fn time_to_active(&self) -> Duration {
        match &self.lock().engine {
            Engines::Cluster(engine) if !engine.is_single() => Duration::ZERO,
            engine => either!(engine, |engine| engine.time_to_active(self.clock.now())),
        }
    }

    /// The longest lease, in seconds, that a non-durable single server still grants while writes to
    /// its state directory are failing. `None` otherwise.
    pub(crate) fn lease_limit(&self) -> Option<u8> {
        let Engines::Single(engine) = &self.lock().engine else { return None };
        engine.lease_limit()
    }
}
