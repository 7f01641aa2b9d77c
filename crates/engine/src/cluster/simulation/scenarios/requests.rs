//! Replies to single requests while the leader stops or fails.

use crate::cluster::leader::hand_over::Stage;
use crate::cluster::simulation::world::{PROPOSE_MICROSECONDS_MAX, Simulation};
use crate::limits::{ENTRIES_IN_FLIGHT_MAX, HAND_OVER_TIME_MAX};
use crate::peer::ids::Incarnation;
use crate::peer::message::PeerMessage;
use crate::requests::{Outgoing, Turn};
use ticketing_lock_core::{Instant, SessionId};
use ticketing_test_models::network::LinkState;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{
    ErrorCode, Reply, ReplyRules, RequestId, Step, Token, decode_reply, encode_acquire,
    encode_release,
};

/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// Longer than any request or election takes.
const WAIT_MICROSECONDS: u64 = 2_000_000;

/// A cluster, its leader, and an extra session on the leader.
struct Fixture {
    simulation: Simulation,
    leader: u8,
    session: SessionId,
}

impl Fixture {
    fn new(seed: u64) -> Self {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(START_MICROSECONDS);
        let leader = simulation.leader().expect("a leader");
        let process = simulation.slots[usize::from(leader)].as_mut().expect("leads");
        let session = process.engine.connect(seed).expect("there is room");
        let mut fixture = Self { simulation, leader, session };
        assert!(matches!(fixture.turn(&[])[..], [Reply::Leader { .. }]));
        fixture
    }

    /// Runs one turn of the session and returns its replies.
    fn turn(&mut self, input: &[u8]) -> Vec<Reply> {
        let (session, mut out) = (self.session, Vec::new());
        let process = self.simulation.slots[usize::from(self.leader)].as_ref().expect("lives");
        let incarnation = process.incarnation;
        self.simulation.with(self.leader, incarnation, |process, now| {
            let turn = process.engine.turn(session, input, now, &mut out);
            assert!(!matches!(turn, Turn::Stall), "the session does not stall");
        });
        let mut replies = Vec::new();
        let mut rest = &out[..];
        let rules = ReplyRules::Cluster { voter_count: 3 };
        while let Step::Complete { value, size } = decode_reply(rest, rules).expect("frames") {
            replies.push(value);
            rest = &rest[size..];
        }
        replies
    }

    /// Runs the simulation for a while and returns the replies to the session.
    fn wait(&mut self) -> Vec<Reply> {
        self.simulation.run(WAIT_MICROSECONDS);
        self.turn(&[])
    }

    fn isolate_leader(&mut self) {
        for peer in (0..3).filter(|peer| *peer != self.leader) {
            self.simulation.world.set_link(self.leader, peer, LinkState::Silent);
            self.simulation.world.set_link(peer, self.leader, LinkState::Silent);
        }
    }
}

fn id(number: u64) -> RequestId {
    RequestId::new(number).expect("not 0")
}

fn acquire(number: u64, key: &str, wait: u8) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_acquire(&mut buffer, id(number), wait, 30, key.as_bytes()).expect("valid").to_vec()
}

fn release(number: u64, key: &str, token: Token) -> Vec<u8> {
    let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
    encode_release(&mut buffer, id(number), token, key.as_bytes()).expect("valid").to_vec()
}

#[test]
fn a_request_id_reused_before_its_reply_gets_one_reply_per_request() {
    let mut fixture = Fixture::new(1);
    let no_token = Token::new(1).expect("not 0");
    let requests = [acquire(7, "a", 0), acquire(7, "b", 0), release(7, "c", no_token)].concat();
    assert_eq!(fixture.turn(&requests), []);
    let replies = fixture.wait();
    let is_granted = |reply: &&Reply| matches!(reply, Reply::Granted { .. });
    assert_eq!(replies.iter().filter(is_granted).count(), 2, "{replies:?}");
    assert!(replies.contains(&Reply::NotHeld { request_id: id(7) }), "{replies:?}");
    assert_eq!(replies.len(), 3);
}

#[test]
fn an_isolated_leader_answers_indeterminate_only_to_proposed_requests() {
    let mut fixture = Fixture::new(2);
    fixture.isolate_leader();
    // Requests of the simulation's clients fill the first entries. Later ones are not proposed.
    for number in 1..=20 {
        assert_eq!(fixture.turn(&acquire(number, &format!("key-of-{number}"), 1)), []);
        // Longer than the pause between two entries.
        fixture.simulation.run(50 * PROPOSE_MICROSECONDS_MAX);
    }
    let replies = fixture.wait();
    let in_doubt = replies.iter().filter(|reply| matches!(reply, Reply::Indeterminate { .. }));
    assert!(
        in_doubt.count() <= ENTRIES_IN_FLIGHT_MAX,
        "one request per entry in flight: {replies:?}"
    );
    let moved = replies.iter().filter_map(|reply| match reply {
        Reply::Moved { leader, .. } => Some(*leader),
        _ => None,
    });
    // The node no longer leads and does not know the new leader.
    let leaders: Vec<_> = moved.collect();
    assert!(
        leaders.len() >= 20 - ENTRIES_IN_FLIGHT_MAX && leaders.iter().all(Option::is_none),
        "{replies:?}"
    );
    let refused = Reply::Refused { request_id: id(21), code: ErrorCode::NoLeader };
    assert_eq!(fixture.turn(&acquire(21, "late", 1)), [refused]);
}

#[test]
fn requests_that_arrive_together_share_one_entry() {
    let mut fixture = Fixture::new(8);
    fixture.simulation.is_closing = true;
    // Until the simulation's clients have finished.
    fixture.simulation.run(4 * WAIT_MICROSECONDS);
    let applied = |fixture: &Fixture| fixture.simulation.logs().map(|log| log.applied()).max();
    let before = applied(&fixture).expect("a log");
    let peer = (fixture.leader + 1) % 3;
    let leader = fixture.simulation.running(fixture.leader).expect("lives").incarnation;
    for (number, key) in [(1, "a"), (2, "b"), (3, "c")] {
        assert_eq!(fixture.turn(&acquire(number, key, 0)), []);
        // Also if messages come between them. This one has no effect: its process has no link.
        fixture.simulation.deliver(
            peer,
            Incarnation(u64::MAX),
            (fixture.leader, leader),
            PeerMessage::Join,
        );
    }
    assert_eq!(fixture.wait().len(), 3);
    assert_eq!(applied(&fixture), Some(before + 1));
}

/// Clients conclude from the order when a lock was granted.
#[test]
fn replies_come_in_the_order_of_the_decisions() {
    let mut fixture = Fixture::new(6);
    assert_eq!(fixture.turn(&acquire(1, "a", 0)), []);
    let [Reply::Granted { token, .. }] = fixture.wait()[..] else { panic!("a grant") };
    assert_eq!(fixture.turn(&[acquire(2, "a", 60), release(3, "a", token)].concat()), []);
    fixture.simulation.run(WAIT_MICROSECONDS);
    let mut without_lease = acquire(4, "b", 0);
    without_lease[12] = 0;
    let replies = fixture.turn(&without_lease);
    let refused = Reply::Refused { request_id: id(4), code: ErrorCode::BadLease };
    assert_eq!([replies[0], replies[2]], [Reply::Released { request_id: id(3) }, refused]);
    assert!(matches!(replies[1], Reply::Granted { request_id, .. } if request_id == id(2)));
}

#[test]
fn a_stopping_leader_without_a_successor_refuses_requests() {
    let mut fixture = Fixture::new(3);
    let process = fixture.simulation.slots[usize::from(fixture.leader)].as_mut().expect("leads");
    let (hand_over, now) = (process.view_mut().hand_over, Instant::from_nanos(0));
    hand_over.begin(true, now);
    assert_eq!(
        hand_over.advance(Some(false), None, false, now.after(HAND_OVER_TIME_MAX)),
        Some(Stage::Done)
    );
    let refused = Reply::Refused { request_id: id(1), code: ErrorCode::NotActive };
    assert_eq!(fixture.turn(&acquire(1, "a", 1)), [refused]);
}

#[test]
fn a_removed_waiter_is_answered_moved_before_its_connection_ends() {
    let mut fixture = Fixture::new(4);
    let process = fixture.simulation.slots[usize::from(fixture.leader)].as_mut().expect("leads");
    let now = process.local(fixture.simulation.world.now);
    process.view_mut().hand_over.add_waiter(fixture.session, id(9));
    process.engine.shut_down(now);
    let replies = fixture.turn(&[]);
    // The reply names no leader, because this node still leads but is stopping.
    assert_eq!(replies, [Reply::Moved { request_id: id(9), leader: None }]);
}

#[test]
fn closing_a_connection_removes_its_waiters_and_keeps_its_grants() {
    let mut fixture = Fixture::new(5);
    fixture.simulation.is_closing = true;
    // Until the simulation's clients have finished.
    (0..4).for_each(|_| fixture.simulation.run(WAIT_MICROSECONDS));
    assert_eq!(fixture.turn(&[acquire(1, "a", 0), acquire(2, "a", 60)].concat()), []);
    assert!(matches!(fixture.wait()[..], [Reply::Granted { .. }]));
    let counts = |fixture: &Fixture| -> Vec<_> {
        let processes = fixture.simulation.slots.iter().flatten();
        let tables = processes.map(|process| process.view().replica.table());
        tables.map(|table| (table.grant_count(), table.waiter_count())).collect()
    };
    assert_eq!(counts(&fixture), [(1, 1); 3]);
    let (leader, session) = (fixture.leader, fixture.session);
    let process = fixture.simulation.slots[usize::from(leader)].as_ref().expect("lives");
    let incarnation = process.incarnation;
    fixture.simulation.with(leader, incarnation, |process, now| {
        process.engine.close(session, &Outgoing::default(), now);
    });
    fixture.simulation.run(WAIT_MICROSECONDS / 4);
    assert_eq!(counts(&fixture), [(1, 0); 3]);
}

#[test]
fn connection_churn_does_not_delay_a_planned_stop() {
    for seed in 0..5 {
        let Fixture { mut simulation, leader, .. } = Fixture::new(seed);
        let process = simulation.slots[usize::from(leader)].as_ref().expect("leads");
        let incarnation = process.incarnation;
        simulation.with(leader, incarnation, |process, now| process.engine.begin_hand_over(now));
        let is_done = |simulation: &Simulation| {
            let process = simulation.slots[usize::from(leader)].as_ref().expect("lives");
            process.engine.is_handed_over(process.local(simulation.world.now))
        };
        let began = simulation.world.now;
        while !is_done(&simulation) {
            assert!(simulation.world.now < began + 500_000, "seed {seed}: it takes too long");
            // Faster than entries can be applied.
            simulation.with(leader, incarnation, |process, now| {
                let session = process.engine.connect(seed).expect("there is room");
                process.engine.close(session, &Outgoing::default(), now);
            });
            simulation.run(50);
        }
        assert_ne!(simulation.leader(), Some(leader), "seed {seed}");
    }
}

#[test]
fn an_isolated_leader_answers_a_proposed_release() {
    let mut fixture = Fixture::new(7);
    fixture.simulation.is_closing = true;
    // Until the simulation's clients have finished, so that the release is proposed at once.
    fixture.simulation.run(4 * WAIT_MICROSECONDS);
    fixture.isolate_leader();
    assert_eq!(fixture.turn(&release(1, "a", Token::new(1).expect("not 0"))), []);
    let replies = fixture.wait();
    assert!(replies.contains(&Reply::Indeterminate { request_id: id(1) }), "{replies:?}");
}
