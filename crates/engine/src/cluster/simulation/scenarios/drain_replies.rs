//! When `L` follows the refusals of a drain, and when it must not.

use crate::cluster::node::Node;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{Caller, KEY};
use crate::requests::Engine;
use crate::requests::tests::{acquire, id};
use ticketing_lock_core::{Instant, SessionId};
use ticketing_wire_codec::{ErrorCode, Reply, ReplyRules, Slot, Step, decode_reply};

/// Time for some entries, or for a hand-over.
const STEP_MICROSECONDS: u64 = 500_000;
const REQUESTS: [u64; 2] = [1, 2];
/// A planned stop and a step-down.
const HAND_OVERS: [fn(&mut Engine<Node>, Instant); 2] =
    [Engine::begin_hand_over, |engine, now| assert!(engine.step_down(now))];

/// A client with two calls in the queue of a key that is held.
struct Waiting {
    simulation: Simulation,
    slot: u8,
    session: SessionId,
}

impl Waiting {
    fn new(slot_count: u8) -> Self {
        let mut simulation = match slot_count {
            1 => Simulation::idle_single(1),
            _ => Simulation::idle_with_directories(1, slot_count),
        };
        simulation.try_key().expect("it is free");
        let session = Caller::send(&mut simulation, &acquires()).session;
        simulation.run(STEP_MICROSECONDS);
        Self { slot: simulation.leader().expect("a leader"), session, simulation }
    }

    /// Returns as soon as the leader drains, which is before it has dismissed the waiters.
    fn begin_drain(&mut self) {
        self.simulation.tell(self.slot, |engine, now| engine.set_draining(true, now));
        let end = self.simulation.world.now + 4 * STEP_MICROSECONDS;
        while self.simulation.draining_count() == 0 {
            assert!(self.simulation.world.now < end, "the drain does not begin");
            self.simulation.run(10);
        }
        assert_eq!(self.turn(&[]), []);
    }

    /// The replies in the buffer of one turn, including `L`.
    fn turn(&mut self, frames: &[u8]) -> Vec<Reply> {
        let (_, bytes) = self.simulation.turn_of(self.slot, self.session, frames);
        let (mut rest, mut replies) = (&bytes[..], Vec::new());
        let rules = ReplyRules::Cluster { voter_count: 3 };
        while let Step::Complete { value, size } = decode_reply(rest, rules).expect("valid") {
            replies.push(value);
            rest = &rest[size..];
        }
        replies
    }

    fn later_replies(&mut self) -> Vec<Reply> {
        self.simulation.run(STEP_MICROSECONDS);
        self.turn(&[])
    }

    /// The `L` with the node that the client is connected to.
    fn announcement(&self) -> Reply {
        Reply::Leader { leader: Slot::new(self.slot) }
    }
}

fn acquires() -> Vec<u8> {
    REQUESTS.map(|request| acquire(request, 255, 5, KEY)).concat()
}

fn refusals() -> [Reply; 2] {
    REQUESTS.map(|request| Reply::Refused { request_id: id(request), code: ErrorCode::NotActive })
}

#[test]
fn a_draining_leader_names_itself_right_behind_each_dismissal_and_refusal() {
    let mut client = Waiting::new(3);
    let expected = refusals().map(|refusal| [refusal, client.announcement()]).concat();
    client.begin_drain();
    assert_eq!(client.later_replies(), expected, "L follows each dismissal");
    assert_eq!(client.turn(&acquires()), expected, "L follows each refusal");
}

#[test]
fn a_durable_single_server_names_no_leader_when_it_drains_or_stops() {
    let stop = |it: &mut Waiting| it.simulation.tell(it.slot, Engine::begin_hand_over);
    for begin in [Waiting::begin_drain, stop] {
        let mut client = Waiting::new(1);
        begin(&mut client);
        assert_eq!(client.later_replies(), refusals(), "a single server sends no L");
        assert_eq!(client.turn(&acquires()), refusals(), "a single server sends no L");
    }
}

#[test]
fn a_leader_that_hands_over_does_not_name_itself_even_in_a_drain() {
    for (hand_over, drains) in HAND_OVERS.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut client = Waiting::new(3);
        if drains {
            client.begin_drain();
        }
        client.simulation.tell(client.slot, hand_over);
        let mut replies = client.turn(&acquire(3, 255, 5, KEY));
        replies.extend(client.later_replies());
        assert!(!replies.contains(&client.announcement()), "L names a leader that hands over");

        replies.retain(|reply| reply.request_id().is_some());
        let leader = client.simulation.leader().and_then(Slot::new);
        let moved = |request| Reply::Moved { request_id: id(request), leader };
        let [first, second] = if drains { refusals() } else { REQUESTS.map(moved) };
        assert_eq!(replies, [first, second, moved(3)]);
    }
}
