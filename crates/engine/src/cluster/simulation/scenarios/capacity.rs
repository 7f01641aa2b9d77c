//! Nodes with different amounts of memory, and lock tables that are full.

use super::orphans::started;
use crate::cluster::node::view;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::release;
use crate::limits::KEY_MEMORY_SIZE_BYTES;
use crate::requests::locks::Locks;
use ticketing_lock_core::{Command, TableLimits};
use ticketing_raft_log::limits::LOG_SIZE_BYTES_MAX;
use ticketing_test_models::network::LinkState;
use ticketing_wire_codec::limits::REQUEST_SIZE_BYTES_MAX;
use ticketing_wire_codec::{RequestId, Token, encode_acquire, encode_acquire_set};

/// Time for every node to report its memory.
const REPORT_MICROSECONDS: u64 = 1_000_000;
/// For how many keys the small node has memory.
const SMALL_KEY_COUNT: usize = 500;

impl Simulation {
    /// Tells a process how much memory it has left. A leader does not know the memory of a node
    /// that it cannot reach, so under faults only the largest limit is certain to hold.
    pub(crate) fn measure_memory(&mut self, slot: u8) {
        let Some(limits) = &self.conditions.key_counts_max else { return };
        let Some(process) = &mut self.slots[usize::from(slot)] else { return };
        let locks = process.view();
        let count = locks.replica.table().key_count();
        assert!(limits.iter().any(|limit| count <= *limit), "{count} keys, memory for {limits:?}");
        let for_log = LOG_SIZE_BYTES_MAX - locks.log.map_or(0, |log| log.log_size_bytes());
        let for_keys = limits[usize::from(slot)].saturating_sub(count) * KEY_MEMORY_SIZE_BYTES;
        process.engine.locks.set_memory_left(for_log + for_keys);
    }

    /// Floods a healthy cluster whose nodes have little memory. Now the smallest limit has to hold.
    pub(crate) fn fill_memory(&mut self) {
        let Some(&least) = self.conditions.key_counts_max.iter().flatten().min() else { return };
        self.flood(self.leader().expect("is healthy"));
        self.run(REPORT_MICROSECONDS);
        for process in self.slots.iter().flatten() {
            let count = process.view().replica.table().key_count();
            assert!(count <= least, "{count} keys, but one node has memory for {least}");
        }
    }
}

fn acquire(number: u64) -> Vec<u8> {
    let (mut buffer, id) = ([0; REQUEST_SIZE_BYTES_MAX], RequestId::new(number).expect("not 0"));
    let key = format!("order-{number}");
    encode_acquire(&mut buffer, id, 0, 250, key.as_bytes()).expect("valid").to_vec()
}

#[test]
fn the_node_with_the_least_memory_decides_how_many_locks_there_are() {
    for distance in 0..3 {
        let (mut simulation, leader, session) = started(u64::from(distance));
        let small = usize::from((leader + distance) % 3);
        // The memory of the simulation counts keys, and the waiters of its clients would free none.
        simulation.finish_clients();
        simulation.conditions.key_counts_max.insert(vec![100_000; 3])[small] = SMALL_KEY_COUNT;
        simulation.run(REPORT_MICROSECONDS);
        let mut replies = Vec::new();
        for number in 1..=2 * SMALL_KEY_COUNT as u64 {
            replies.extend(simulation.turn_of(leader, session, &acquire(number)).1);
            simulation.run(500);
        }
        simulation.run(REPORT_MICROSECONDS);
        replies.extend(simulation.turn_of(leader, session, &[]).1);
        let held: Vec<_> = simulation
            .slots
            .iter()
            .flatten()
            .map(|process| process.view().replica.table().grant_count())
            .collect();
        // The others have memory for all of them.
        assert!(
            held.iter().all(|count| (200..=SMALL_KEY_COUNT).contains(count)),
            "{distance}: {held:?}"
        );
        assert!(replies.contains(&b'B'), "{distance}: no request was refused");
    }
}

/// Each key of such a set takes memory, although the table has the key already.
#[test]
fn waiting_sets_leave_memory_for_a_snapshot() {
    let (mut simulation, leader, session) = started(0);
    let process = simulation.slots[usize::from(leader)].as_mut().expect("lives");
    let log = process.view().log.expect("a member").log_size_bytes();
    process
        .engine
        .locks
        .set_memory_left(LOG_SIZE_BYTES_MAX - log + SMALL_KEY_COUNT * KEY_MEMORY_SIZE_BYTES);
    let keys: Vec<_> = (0..16).map(|key| format!("{key:0128}")).collect();
    let mut frames = Vec::new();
    for number in 1..=95 {
        let (mut buffer, keys) = ([0; REQUEST_SIZE_BYTES_MAX], keys.iter().map(String::as_bytes));
        let id = RequestId::new(number).expect("not 0");
        frames.extend(encode_acquire_set(&mut buffer, id, 250, 250, keys).expect("valid"));
    }
    let _ = simulation.turn_of(leader, session, &frames);
    simulation.run(REPORT_MICROSECONDS);
    let process = simulation.slots[usize::from(leader)].as_ref().expect("lives");
    let mut snapshot = Vec::new();
    process.view().replica.table().encode_snapshot(&mut snapshot);
    assert!((20_000..100_000).contains(&snapshot.len()), "{} bytes", snapshot.len());
}

#[test]
fn a_cluster_with_few_locks_grants_although_it_has_no_memory_left() {
    let (mut simulation, leader, session) = started(0);
    simulation.slots.iter_mut().flatten().for_each(|node| node.engine.locks.set_memory_left(0));
    simulation.run(REPORT_MICROSECONDS);
    let _ = simulation.turn_of(leader, session, &acquire(1));
    simulation.run(REPORT_MICROSECONDS);
    let process = simulation.slots[usize::from(leader)].as_ref().expect("lives");
    assert!(process.view().replica.table().refuses(0, &[b"order-1"]), "the key is not held");
}

#[test]
fn every_key_of_a_set_counts_before_it_is_recorded() {
    for distance in 0..2 {
        let (mut simulation, leader, _) = started(u64::from(distance));
        let small = usize::from((leader + distance) % 3);
        simulation.conditions.key_counts_max.insert(vec![100_000; 3])[small] = SMALL_KEY_COUNT;
        simulation.run(REPORT_MICROSECONDS);
        simulation.flood(leader);
        simulation.run(REPORT_MICROSECONDS);
        let process = simulation.slots[small].as_ref().expect("lives");
        let count = process.view().replica.table().key_count();
        assert!((SMALL_KEY_COUNT / 2..=SMALL_KEY_COUNT).contains(&count), "{distance}: {count}");
    }
}

/// A follower applies entries later than its leader, so its report is about a smaller table.
#[test]
fn keys_that_a_follower_has_not_applied_yet_count_against_its_memory() {
    let (mut simulation, leader, session) = started(0);
    let small = (leader + 1) % 3;
    simulation.conditions.key_counts_max.insert(vec![100_000; 3])[usize::from(small)] =
        SMALL_KEY_COUNT;
    simulation.run(REPORT_MICROSECONDS);
    simulation.world.set_link(leader, small, LinkState::Silent);
    for round in 0..10 {
        let frames: Vec<_> = (1..=90).flat_map(|number| acquire(90 * round + number)).collect();
        let _ = simulation.turn_of(leader, session, &frames);
        simulation.run(5_000);
        let follower = simulation.slots[usize::from(small)].as_mut().expect("lives");
        view::report_soon(&mut follower.engine.locks);
        simulation.run(20_000);
    }
    simulation.heal_link(leader, small);
    simulation.run(REPORT_MICROSECONDS);
    let process = simulation.slots[usize::from(small)].as_ref().expect("lives");
    let count = process.view().replica.table().key_count();
    assert!((SMALL_KEY_COUNT / 2..=SMALL_KEY_COUNT).contains(&count), "{count}");
}

/// Lowers the limit to one key and acquires that key. Returns its token.
fn fill_table(simulation: &mut Simulation) -> Token {
    let leader = simulation.leader().expect("a leader");
    let process = simulation.slots[usize::from(leader)].as_mut().expect("leads");
    let limits = TableLimits { key_count_max: 1, waiters_per_key_max: 1 };
    view::enqueue(&mut process.engine.locks, Command::Configure { limits });
    simulation.try_key().expect("it is free")
}

#[test]
fn a_node_that_has_joined_with_a_full_table_serves_as_the_leader() {
    let mut simulation = Simulation::idle_with_directories(1, 3);
    let token = fill_table(&mut simulation);
    let slot = (simulation.leader().expect("a leader") + 1) % 3;
    simulation.lose_directory(slot);
    simulation.crash(slot);
    simulation.run(5_000_000);
    assert_eq!(simulation.generation(slot), Some(2));

    // With the third node paused, the new member is the only successor.
    let leader = simulation.leader().expect("a leader");
    simulation.pause_for(3 - leader - slot, 300_000);
    simulation.run(250_000);
    assert_eq!(simulation.transfer_leadership(leader), Some(slot));
    simulation.run(REPORT_MICROSECONDS);
    assert_eq!(simulation.leader(), Some(slot));
    simulation.confirm(&release(1, token));
}

#[test]
fn a_single_server_that_has_stopped_with_a_full_table_serves_again() {
    let mut simulation = Simulation::idle_single(1);
    let token = fill_table(&mut simulation);
    simulation.stop(0);
    simulation.run(5_000_000);
    simulation.confirm(&release(1, token));
}
