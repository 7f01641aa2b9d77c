//! Waiters that return with hints: at a new leader, and on restarted followers.

use crate::cluster::disk::simulated::Directory;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::call::hint;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::requests::Turn;
use crate::requests::tests::{acquire, acquire_set, id};
use ticketing_lock_core::{LockTable, QueuePlace, SessionId};
use ticketing_wire_codec::{ErrorCode, Reply};

/// Longer than any entry takes to reach all nodes.
const SETTLE_MICROSECONDS: u64 = 200_000;

/// The answer to a hint.
fn hinted(request: u64) -> Vec<u8> {
    Reply::Refused { request_id: id(request), code: ErrorCode::BadKey }.encode().as_bytes().to_vec()
}

/// The request ids of the waiters for a key.
fn line_of(table: &LockTable, key: &[u8]) -> Vec<u64> {
    let mut ids = Vec::new();
    table.visit_waiters(key, QueuePlace::default(), u32::MAX, Default::default(), |waiter| {
        ids.push(waiter.owner.request_id);
    });
    ids
}

impl Simulation {
    /// Ends the other clients, and takes the key `k`.
    fn with_held_key(mut self) -> Self {
        self.finish_clients();
        self.send_to_leader(&acquire(1, 0, 250, "k"));
        self.run(SETTLE_MICROSECONDS);
        self
    }

    /// Opens a session, and reads its first `L`.
    fn open_at(&mut self, slot: u8) -> SessionId {
        let session = self.connect_to(slot);
        let _ = self.turn_of(slot, session, &[]);
        session
    }

    /// Sends frames over a new connection.
    fn send_to_leader(&mut self, frames: &[u8]) -> SessionId {
        let leader = self.leader().expect("a leader");
        let session = self.open_at(leader);
        assert_eq!(self.turn_of(leader, session, frames).0, Turn::Serve);
        session
    }

    /// The frames of an acquire of `k` that was first sent so many milliseconds ago.
    fn again(&self, request: u64, age: u64) -> Vec<u8> {
        let now = self.world.now;
        [hint(request - 1, now - age * 1_000, now), acquire(request, 250, 250, "k")].concat()
    }

    fn tables(&self) -> impl Iterator<Item = &LockTable> {
        let running = self.all_slots().filter_map(|slot| self.running(slot));
        running.map(|process| process.view().replica.table())
    }

    /// Checks that all running nodes come to the same state, with these waiters for `k`.
    fn expect_line(&mut self, expected: &[u64]) {
        self.run(SETTLE_MICROSECONDS);
        let digest = self.tables().next().expect("a node runs").digest();
        for table in self.tables() {
            assert_eq!(line_of(table, b"k"), expected, "the waiters have lost their places");
            assert_eq!(table.digest(), digest, "replicas differ");
        }
    }
}

#[test]
fn no_pair_of_waiters_swaps_when_the_leader_stops_dies_or_freezes_or_the_power_fails() {
    const COUNT: u64 = 50;
    let faults: [fn(&mut Simulation, u8); 4] = [
        |simulation, leader| _ = simulation.begin_hand_over(leader),
        Simulation::crash,
        |simulation, leader| simulation.pause_for(leader, 60_000_000),
        |simulation, _| simulation.cut_power(0..3),
    ];
    for (seed, fault) in (0..).zip(faults) {
        let mut simulation = Simulation::with_directories(seed, 3).with_held_key();
        let ids: Vec<_> = (10..10 + COUNT).collect();
        let mut firsts = Vec::new();
        for request in &ids {
            firsts.push(simulation.world.now);
            simulation.send_to_leader(&acquire(*request, 250, 250, "k"));
            simulation.run(50_000);
        }
        simulation.expect_line(&ids);
        let leader = simulation.leader().expect("a leader");
        fault(&mut simulation, leader);
        simulation.run(START_MICROSECONDS / 2);
        simulation.expect_line(&[]);
        for at in (0..COUNT).map(|number| (number * 31 % COUNT) as usize) {
            let hint = hint(ids[at] - 1, firsts[at], simulation.world.now);
            simulation.send_to_leader(&[hint, acquire(ids[at], 250, 250, "k")].concat());
            simulation.run(2_000);
        }
        simulation.expect_line(&ids);
    }
}

#[test]
fn every_node_refuses_a_hint_at_once_and_writes_no_entry() {
    let mut simulation = Simulation::with_directories(1, 3).with_held_key();
    let last = simulation.log_of(0).status().last;
    for slot in 0..3 {
        let session = simulation.open_at(slot);
        for (first, now) in [(0, 0), (0, u64::MAX - 1), (u64::MAX - 1, 0)] {
            let answer = simulation.turn_of(slot, session, &hint(7, first, now));
            assert_eq!(answer, (Turn::Serve, hinted(7)), "a hint is not answered `E` 1");
        }
    }
    simulation.expect_line(&[]);
    assert_eq!(simulation.log_of(0).status().last, last);
}

#[test]
fn a_hint_counts_from_when_a_follower_has_read_it_although_its_acquire_waits_for_the_new_term() {
    let mut simulation = Simulation::with_directories(2, 3).with_held_key();
    let sessions = [0, 1, 2].map(|slot| simulation.open_at(slot));
    let (old, now) = (simulation.leader().expect("a leader"), simulation.world.now);
    for (slot, session) in (0..).zip(sessions) {
        let _ = simulation.turn_of(slot, session, &hint(10, now - 500_000, now));
    }
    simulation.run(1_000_000);
    simulation.begin_hand_over(old);
    assert!(simulation.run_until(|it| it.leader().is_some_and(|leader| leader != old)));
    let leader = simulation.leader().expect("a leader");
    let session = sessions[usize::from(leader)];
    assert_eq!(simulation.turn_of(leader, session, &acquire(11, 250, 250, "k")).0, Turn::Stall);
    simulation.run(SETTLE_MICROSECONDS);
    assert_eq!(simulation.turn_of(leader, session, &[]).0, Turn::Serve);
    for (request, age) in [(21, 1_200), (31, 2_200)] {
        simulation.send_to_leader(&simulation.again(request, age));
    }
    simulation.expect_line(&[31, 11, 21]);
}

#[test]
fn the_calls_of_one_connection_keep_their_order_and_a_later_hint_sets_the_offset_again() {
    let mut simulation = Simulation::with_directories(3, 3).with_held_key();
    let (leader, session) =
        (simulation.leader().expect("a leader"), simulation.send_to_leader(&[]));
    let first = simulation.world.now - 500_000;
    let send = |simulation: &mut Simulation, request, first, delay| {
        let hint = hint(request - 1, first, simulation.world.now - delay);
        let frames = [hint, acquire(request, 250, 250, "k")].concat();
        assert_eq!(simulation.turn_of(leader, session, &frames).0, Turn::Serve);
    };
    send(&mut simulation, 11, first, 400_000);
    send(&mut simulation, 13, first + 1, 0);
    simulation.expect_line(&[11, 13]);
    simulation.run(1_000_000);
    send(&mut simulation, 15, first + 2, 0);
    simulation.expect_line(&[15, 11, 13]);
}

#[test]
fn a_hint_gives_no_place_in_the_future_and_none_to_another_request() {
    let mut simulation = Simulation::with_directories(4, 3).with_held_key();
    simulation.send_to_leader(&[hint(10, u64::MAX - 1, 0), acquire(11, 250, 250, "k")].concat());
    simulation.send_to_leader(&[hint(20, 0, u64::MAX - 1), acquire(22, 250, 250, "k")].concat());
    simulation.send_to_leader(&[hint(30, 0, u64::MAX - 1), acquire(31, 250, 250, "k")].concat());
    simulation.expect_line(&[31, 11, 22]);
}

#[test]
fn sets_have_one_order_in_all_queues_and_no_request_waits_for_a_free_key() {
    let mut simulation = Simulation::with_directories(5, 3).with_held_key();
    let now = simulation.world.now;
    let set = |request, age: u64| {
        [hint(request - 1, now - age, now), acquire_set(request, 250, 250, &["k", "l"])].concat()
    };
    for (request, age) in [(11, 1), (21, 5), (31, 3), (41, 4), (51, 2)] {
        simulation.send_to_leader(&set(request, age));
    }
    let expected = [21, 41, 31, 51, 11];
    simulation.expect_line(&expected);
    simulation.send_to_leader(&[hint(60, now - 500_000, now), acquire(61, 9, 9, "l")].concat());
    simulation.expect_line(&expected);
    for table in simulation.tables() {
        assert_eq!(line_of(table, b"l"), expected, "a request waits for a key that is free");
    }
}

#[test]
fn a_follower_has_the_same_line_from_its_log_its_snapshot_and_that_of_the_leader() {
    let mut simulation = Simulation::with_log_size(6, 1 << 16).with_held_key();
    let slot = simulation.a_follower();
    for (request, age) in [(11, 100), (21, 300), (31, 200)] {
        simulation.send_to_leader(&simulation.again(request, age));
    }
    let mut expected = vec![21, 31, 11];
    simulation.expect_line(&expected);
    let fill_log = |simulation: &mut Simulation| {
        // Each acquire times out, and all together take more than the log file has.
        for _ in 0..50 {
            let set = acquire_set(1, 0, 1, &["k", &"x".repeat(128)]);
            simulation.send_to_leader(&set.repeat(20));
            simulation.run(50_000);
        }
    };
    for request in [41, 51, 61] {
        match request {
            41 => simulation.crash(slot),
            51 => {
                fill_log(&mut simulation);
                simulation.cut_power([slot]);
            }
            _ => _ = simulation.restart_with(slot, Directory::default()),
        }
        simulation.run(START_MICROSECONDS / 2);
        simulation.expect_line(&expected);
        // This one belongs first, so each node has to compare it with the since of the others.
        simulation.send_to_leader(
            &[hint(request - 1, 0, request << 24), acquire(request, 250, 9, "k")].concat(),
        );
        expected.insert(0, request);
        simulation.expect_line(&expected);
    }
}

/// Otherwise the invariant of the seeds would have nothing to check.
#[test]
fn the_clients_of_the_seeds_are_sorted_in() {
    let counts = [7, 8, 10].map(|seed| {
        let mut simulation = Simulation::with_directories(seed, 3);
        simulation.run_with_faults(100_000, 5_000_000);
        simulation.places.sorted_in_count
    });
    assert!(counts.iter().any(|count| *count > 10), "{counts:?}");
}
