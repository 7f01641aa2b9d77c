//! What an operator can see and do.

use super::Engine;
use super::clients::Clients;
use super::locks::{Inspect, Locks};
use std::net::SocketAddr;
use ticketing_lock_core::{Instant, LockTable, SessionId};
use ticketing_wire_codec::Token;

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<L: Inspect + Locks> Engine<L> {
    pub(crate) fn table(&self) -> &LockTable {
        self.locks.table()
    }

    pub(crate) fn clients(&self) -> &Clients {
        &self.sessions.clients
    }

    /// Notes the address of a new session's client.
    pub(crate) fn note_client(&mut self, session: SessionId, address: SocketAddr, now: Instant) {
        let held_longest = || self.locks.table().held_longest(now);
        self.sessions.clients.add(session, address, now, held_longest);
    }

    /// Ends the grant that holds this key with this token, as if its reply had not reached the
    /// client. In a cluster it ends once a majority has recorded that. Returns the client's
    /// session, or `None` if there is no such grant.
    pub(crate) fn free(&mut self, key: &[u8], token: Token, now: Instant) -> Option<SessionId> {
        let holder = self.locks.table().key_state(key, now)?.holder?;
        if holder.token != token.get() {
            return None;
        }
        self.locks.reclaim(&mut self.sessions, holder.owner, Some(token), now);
        self.locks.finish_turn(&mut self.sessions, now);
        Some(holder.owner.session)
    }
}
