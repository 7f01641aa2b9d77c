//! What an operator can see and do.

use super::Engine;
use super::locks::Locks;
use super::sessions::clients::{Client, ClientInfo};
use super::sessions::holders::Holders;
use super::statistics::busy_keys::BusyKey;
use super::statistics::expiries::ExpiryReport;
use super::statistics::grants::{GrantLog, GrantRecord};
use std::net::SocketAddr;
use std::time::Duration;
use ticketing_lock_core::{Instant, LockTable, SessionId};
use ticketing_wire_codec::Token;

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<L: Locks> Engine<L> {
    /// The lock table, for reading.
    pub fn table(&self) -> &LockTable {
        self.locks.table()
    }

    /// What is known of the clients behind grants and waiters.
    pub fn holders(&self) -> Holders<'_> {
        Holders::new(&self.sessions, self.locks.recorded_clients())
    }

    /// Takes the expired locks that have to be logged. In a cluster, each is reported by the leader
    /// that has ended it. Must be called regularly.
    pub fn take_expiries(&mut self, now: Instant) -> ExpiryReport {
        self.locks.key_log().expiries.take(now)
    }

    /// Takes the busy keys that should be logged now. A key is busy if acquires for it timed out or
    /// found its queue full. In a cluster, the leader that handled those acquires reports the key.
    /// Must be called regularly.
    pub fn take_busy_keys(&mut self, now: Instant) -> Vec<BusyKey> {
        self.locks.identify_holders(&self.sessions);
        self.locks.key_log().busy_keys.take(now)
    }

    /// Begins to record the grants of the keys with these prefixes, and their ends. An empty prefix
    /// matches every key.
    pub fn log_grants<'a>(&mut self, prefixes: impl IntoIterator<Item = &'a str>) {
        self.locks.key_log().grants = Some(Box::new(GrantLog::new(prefixes)));
    }

    /// Moves at most `count_max` of the records that [`Self::log_grants`] has asked for to `out`.
    /// Returns how many records were dropped because this wasn't called often enough.
    pub fn take_grants(&mut self, count_max: usize, out: &mut Vec<GrantRecord>) -> u64 {
        self.locks.identify_holders(&self.sessions);
        self.locks.key_log().grants.as_mut().map_or(0, |log| log.take(count_max, out))
    }

    /// Takes the frozen clients that have to be logged because their waiters were skipped, each
    /// with how long it had been silent. Must be called regularly.
    pub fn take_skipped(&mut self, now: Instant) -> Vec<(ClientInfo, Duration)> {
        let skipped = self.sessions.skip_log.take(now).into_iter();
        skipped.map(|(session, silence)| (self.holders().of_session(session), silence)).collect()
    }

    /// Records the address of a new session's client. If `is_memory_short`, also forgets the
    /// previous client with this session index, because its record takes memory away from locks.
    pub fn record_client(
        &mut self,
        session: SessionId,
        address: SocketAddr,
        is_memory_short: bool,
    ) {
        self.locks.identify_holders(&self.sessions);
        if is_memory_short {
            self.sessions.clients.forget_predecessor(session);
        }
        self.sessions.clients.add(Client::new(session, address), self.locks.table());
    }

    /// Begins or cancels a drain, during which no locks are granted but releases and renewals still
    /// work.
    pub fn set_draining(&mut self, is_on: bool, now: Instant) {
        self.locks.set_draining(&mut self.sessions, is_on, now);
    }

    /// Whether this server or node is draining.
    pub fn is_draining(&self) -> bool {
        self.locks.is_draining()
    }

    /// Revokes the grant that holds `key` with `token`, as if its reply had not reached the client.
    /// In a cluster, this takes effect once it is committed. Returns the grant's holder, or `None`
    /// if there is no such grant.
    pub fn free(&mut self, key: &[u8], token: Token, now: Instant) -> Option<ClientInfo> {
        let holder = self.locks.table().key_state(key, now)?.holder?;
        if holder.token != token.get() {
            return None;
        }
        self.locks.reclaim(&mut self.sessions, holder.owner, Some(token), now);
        Some(self.holders().of_grant(holder.owner.session, holder.is_long_hold))
    }
}
