//! A client whose every step a scenario decides.

use super::Simulation;
use crate::requests::Turn;
use crate::requests::tests::{acquire, id};
use ticketing_lock_core::{LockTable, SessionId};
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{Reply, ReplyRules, Step, Token, decode_reply, encode_release};

/// The key of all callers. The other clients do not use it.
pub(crate) const KEY: &str = "key";

/// A connection to the leader. Nothing is delivered to it unless it reads.
pub(crate) struct Caller {
    slot: u8,
    pub(crate) session: SessionId,
    replies: Vec<Reply>,
}

impl Caller {
    /// Sends frames over a new connection.
    pub(crate) fn send(simulation: &mut Simulation, frames: &[u8]) -> Self {
        let slot = simulation.leader().expect("a leader");
        let mut caller = Self { slot, session: simulation.connect_to(slot), replies: Vec::new() };
        caller.turn(simulation, frames);
        caller
    }

    /// Returns all replies so far, without `L`.
    pub(crate) fn read(&mut self, simulation: &mut Simulation) -> &[Reply] {
        self.turn(simulation, &[]);
        &self.replies
    }

    pub(crate) fn turn(&mut self, simulation: &mut Simulation, frames: &[u8]) {
        let (turn, bytes) = simulation.turn_of(self.slot, self.session, frames);
        simulation.trace.add((self.slot, self.session, &bytes));
        assert!(!matches!(turn, Turn::End(_)), "{turn:?}");
        let rules = ReplyRules::Cluster { voter_count: simulation.all_slots().end };
        let mut rest = &bytes[..];
        while let Step::Complete { value, .. } = decode_reply(rest, rules).expect("valid") {
            rest = &rest[value.encode().as_bytes().len()..];
            if !matches!(value, Reply::Leader { .. }) {
                self.replies.push(value);
            }
        }
    }
}

impl Simulation {
    pub(crate) fn leading_table(&self) -> &LockTable {
        let leader = self.leader().and_then(|slot| self.running(slot));
        leader.expect("a leader").view().replica.table()
    }

    /// Sends one request to the leader, and waits for its reply.
    pub(crate) fn reply_to(&mut self, frame: &[u8]) -> Reply {
        let mut caller = Caller::send(self, frame);
        assert!(self.run_until(|it| !caller.read(it).is_empty()), "no reply\n{}", self.describe());
        caller.replies[0]
    }

    /// Acquires [`KEY`] for longer than any scenario takes. `None` if it is held.
    pub(crate) fn try_key(&mut self) -> Option<Token> {
        match self.reply_to(&acquire(1, 0, 250, KEY)) {
            Reply::Granted { token, .. } => Some(token),
            Reply::TimedOut { .. } => None,
            other => panic!("{other:?} does not decide an acquire"),
        }
    }

    /// Checks that the request is answered `R`.
    pub(crate) fn confirm(&mut self, frame: &[u8]) {
        let reply = self.reply_to(frame);
        assert!(matches!(reply, Reply::Released { .. }), "{reply:?}");
    }
}

/// The release of [`KEY`].
pub(crate) fn release(request: u64, token: Token) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_release(&mut buffer, id(request), token, KEY.as_bytes()).expect("valid").to_vec()
}
