//! An operator who frees locks as the runbook says: look at any ready node, stop the holder, and
//! release the token that the node has shown.
//!
//! A node that lags shows a lock that has ended, and the release must spare the next holder. While
//! the cluster is stable, leases outlast the run, so a release that gets lost leaves a lock behind.

use crate::cluster::simulation::checks::invariants::KEY_COUNT;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::call::{describe_keys, names};
use crate::cluster::simulation::world::event::Event;
use crate::marks::mark;
use ticketing_wire_codec::Token;

/// Longest time between two looks at a key.
const PAUSE_MICROSECONDS_MAX: u64 = 400_000;

impl Simulation {
    pub(crate) fn force_release(&mut self) {
        if self.is_closing {
            return;
        }
        let pause = self.world.random.below(PAUSE_MICROSECONDS_MAX);
        self.world.after(pause, Event::ForcedRelease);

        let slot = self.world.random.below(self.slots.len() as u64) as u8;
        let keys = 1 << self.world.random.below(KEY_COUNT);
        let key = names(keys).remove(0);
        let Some(token) = self.shown_token(slot, &key) else { return };

        for client in 0..self.clients.len() {
            self.clients[client].stop_holding(token.get(), self.world.now);
            self.record(client);
        }
        // The grant may still be on its way to a client, which would then rely on it.
        if !self.records.has_ended(token.get()) {
            return;
        }

        mark!(ReleaseForced);
        tell!(self, Operator, "frees {} token {} at slot {slot}", describe_keys(keys), token.get());
        let incarnation = self.running(slot).expect("has shown the token").incarnation;
        self.with(slot, incarnation, |process, now| {
            process.engine.free(&key, token, now).expect("the token holds the key");
        });
    }

    /// The token that holds `key` in the table of the slot's process, if that process is ready.
    fn shown_token(&self, slot: u8, key: &[u8]) -> Option<Token> {
        let process = self.running(slot)?;
        let now = process.local(self.world.now);
        if process.engine.status(now).waiting_for().is_some() {
            return None;
        }

        Token::new(process.engine.table().key_state(key, now)?.holder?.token)
    }
}
