//! Connections that the client has closed, and the server has not noticed yet. The server still
//! executes what it receives on them.

use crate::cluster::simulation::world::event::Event;
use crate::cluster::simulation::world::{Process, Simulation};
use crate::peer::ids::Incarnation;
use crate::requests::{Outgoing, Turn};
use ticketing_lock_core::{Instant, SessionId};

/// Longest time until a server notices the end of a connection, in microseconds.
pub(crate) const NOTICE_MICROSECONDS_MAX: u64 = 3_000_000;

/// Stands for the client of such a connection.
pub(crate) const NO_CLIENT: usize = usize::MAX;

impl Process {
    /// Runs one turn of a session. `unread` is what it has received while it was stalled. Returns
    /// that again if it still is.
    pub(crate) fn turn(
        &mut self,
        session: SessionId,
        unread: Option<Vec<u8>>,
        bytes: &[u8],
        now: Instant,
        out: &mut Vec<u8>,
    ) -> (Turn, Option<Vec<u8>>) {
        // A stalled connection reads nothing until it goes on.
        let was_stalled = unread.is_some();
        let mut unread = [&unread.unwrap_or_default(), bytes].concat();
        let mut turn = Turn::Serve;
        if was_stalled {
            turn = self.engine.turn(session, &[], now, out);
        }
        if turn == Turn::Serve {
            turn = self.engine.turn(session, &std::mem::take(&mut unread), now, out);
        }
        (turn, (turn == Turn::Stall).then_some(unread))
    }
}

impl Simulation {
    /// Closes the client's side of a connection. The server notices it after `delay` microseconds.
    pub(crate) fn sever(&mut self, slot: u8, client: usize, delay: u64) {
        let Some(process) = &mut self.slots[usize::from(slot)] else { return };
        let Some(session) = process.sessions.remove(&client) else { return };
        process.severed.insert(session, process.stalled.remove(&client));
        let incarnation = process.incarnation;
        self.world.after(delay + 1, Event::Notice { slot, incarnation, session });
        self.clients[client].disconnected(slot, self.world.now);
        self.record(client);
    }

    /// The server executes what it has received on such a connection. The replies are lost.
    pub(crate) fn severed_request(
        &mut self,
        slot: u8,
        incarnation: Incarnation,
        session: SessionId,
        bytes: &[u8],
    ) {
        let mut out = Vec::new();
        self.with(slot, incarnation, |process, now| {
            let Some(unread) = process.severed.remove(&session) else { return };
            let (turn, unread) = process.turn(session, unread, bytes, now, &mut out);
            if let Turn::End(_) = turn {
                process.engine.close(session, &Outgoing::default(), now);
            } else {
                process.severed.insert(session, unread);
            }
        });
        self.trace.add((slot, session, &out));
        self.record_replies(incarnation, session, &out);
    }

    /// The server notices the end of the connection.
    pub(crate) fn notice(&mut self, slot: u8, incarnation: Incarnation, session: SessionId) {
        self.with(slot, incarnation, |process, now| {
            if process.severed.remove(&session).is_some() {
                process.engine.close(session, &Outgoing::default(), now);
            }
        });
    }
}
