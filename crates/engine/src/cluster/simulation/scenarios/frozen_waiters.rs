//! Waiters whose clients have frozen, in a cluster and on a durable single server.

use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::call::withdrawal_frame;
use crate::cluster::simulation::world::caller::{Caller, KEY, release};
use crate::requests::tests::{acquire, id};
use ticketing_lock_core::Owner;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{ClientName, ErrorCode, Reply, Slot, Token};

const CALL_COUNT: usize = 8;
const LEASE_SECONDS: u8 = 8;
/// Longer than one lease and shorter than two, on any clock.
const LEASE_MICROSECONDS: u64 = 11_000_000;
/// Time for some entries.
const STEP_MICROSECONDS: u64 = 500_000;

/// A client with several calls in the queue of a key that is held.
struct Queue {
    simulation: Simulation,
    held: Token,
    client: Caller,
}

impl Queue {
    fn named(slot_count: u8) -> Self {
        let mut simulation = match slot_count {
            1 => Simulation::idle_single(1),
            _ => Simulation::idle_with_directories(1, slot_count),
        };
        let held = simulation.try_key().expect("it is free");
        let mut buffer = [0; REQUEST_SIZE_BYTES_MAX];
        let name = ClientName { request_id: id(1), name: "job" }.encode(&mut buffer);
        let mut client = Caller::send(&mut simulation, name.expect("valid"));
        for request in (2..).take(CALL_COUNT) {
            client.turn(&mut simulation, &acquire(request, 255, LEASE_SECONDS, KEY));
        }
        simulation.run(STEP_MICROSECONDS);
        Self { simulation, held, client }
    }

    /// The client has probed, and has then been silent for a lease.
    fn frozen(slot_count: u8) -> Self {
        let mut queue = Self::named(slot_count);
        queue.probe();
        queue.simulation.run(LEASE_MICROSECONDS);
        queue
    }

    fn probe(&mut self) {
        let itself = Owner { session: self.client.session, request_id: 99 };
        self.client.turn(&mut self.simulation, &withdrawal_frame(99, itself));
    }

    fn release(&mut self) {
        Caller::send(&mut self.simulation, &release(1, self.held));
    }

    /// Returns how many calls were granted and how many were skipped, after this time.
    fn outcome_after(&mut self, time: u64) -> (usize, usize) {
        self.simulation.run(time);
        let replies = self.client.read(&mut self.simulation);
        let count = |is: fn(&&Reply) -> bool| replies.iter().filter(is).count();
        let granted = count(|it| matches!(it, Reply::Granted { .. }));
        (granted, count(|it| matches!(it, Reply::Refused { code: ErrorCode::NotActive, .. })))
    }
}

#[test]
fn a_standby_that_froze_a_lease_ago_costs_nothing() {
    for mut queue in [1, 3].map(Queue::frozen) {
        queue.release();
        assert_eq!(queue.outcome_after(STEP_MICROSECONDS), (0, CALL_COUNT));
        assert!(queue.simulation.try_key().is_some());
    }
}

#[test]
fn only_a_cluster_names_its_leader_after_each_skip() {
    for slot_count in [1, 3] {
        let mut queue = Queue::frozen(slot_count);
        queue.client.read(&mut queue.simulation);
        queue.release();
        queue.simulation.run(STEP_MICROSECONDS);
        let slot = queue.simulation.leader().expect("a leader");
        let mut expected = Vec::<u8>::new();
        for request_id in (2..).take(CALL_COUNT).map(id) {
            let refused = Reply::Refused { request_id, code: ErrorCode::NotActive };
            expected.extend(refused.encode().as_bytes());
            if slot_count > 1 {
                expected.extend(Reply::Leader { leader: Slot::new(slot) }.encode().as_bytes());
            }
        }
        let (_, sent) = queue.simulation.turn_of(slot, queue.client.session, &[]);
        assert_eq!(sent, expected, "replies to the skips of {slot_count} nodes");
    }
}

#[test]
fn a_client_that_has_not_probed_yet_costs_one_lease() {
    for mut queue in [1, 3].map(Queue::named) {
        queue.simulation.run(LEASE_MICROSECONDS);
        queue.release();
        assert_eq!(queue.outcome_after(LEASE_MICROSECONDS), (1, CALL_COUNT - 1));
        assert!(queue.simulation.try_key().is_some());
    }
}

#[test]
fn a_client_is_not_silent_while_its_probe_waits_for_the_disk() {
    for steps in [[Queue::probe, Queue::release], [Queue::release, Queue::probe]] {
        let mut queue = Queue::named(1);
        queue.simulation.disk(0).hangs_until = queue.simulation.world.now + LEASE_MICROSECONDS;
        steps.into_iter().for_each(|step| step(&mut queue));
        assert_eq!(queue.outcome_after(LEASE_MICROSECONDS + STEP_MICROSECONDS), (1, 0));
    }
}

#[test]
fn a_pause_that_is_shorter_than_the_lease_changes_nothing() {
    let mut queue = Queue::named(3);
    queue.probe();
    queue.simulation.run(6_500_000);
    queue.release();
    assert_eq!(queue.outcome_after(STEP_MICROSECONDS), (1, 0));
}

#[test]
fn a_client_is_not_silent_while_the_server_stands_still() {
    let mut queue = Queue::named(1);
    queue.probe();
    queue.simulation.run(STEP_MICROSECONDS);
    queue.simulation.pause_for(0, LEASE_MICROSECONDS);
    queue.simulation.run(LEASE_MICROSECONDS + STEP_MICROSECONDS);
    queue.release();
    assert_eq!(queue.outcome_after(STEP_MICROSECONDS), (1, 0));
}

#[test]
fn a_hand_over_skips_nobody() {
    let mut queue = Queue::frozen(3);
    let leader = queue.simulation.leader().expect("a leader");
    let incarnation = queue.simulation.running(leader).expect("it runs").incarnation;
    queue.release();
    queue.simulation.with(leader, incarnation, |it, now| assert!(it.engine.step_down(now)));
    assert_eq!(queue.outcome_after(STEP_MICROSECONDS), (1, 0));
}

#[test]
fn a_leader_that_dies_before_the_grant_is_back_costs_one_lease() {
    let mut queue = Queue::frozen(3);
    queue.release();
    let simulation = &mut queue.simulation;
    assert!(simulation.run_until(|it| it.records.skipped_count() > 0));
    simulation.crash(simulation.leader().expect("a leader"));
    simulation.run(LEASE_MICROSECONDS + STEP_MICROSECONDS);
    assert!(simulation.try_key().is_some());
}
