//! The log of grants when the leader is lost.

use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{KEY, release};

/// Longer than an election.
const STEP_MICROSECONDS: u64 = 4_000_000;

#[test]
fn the_survivors_record_a_dead_leaders_last_grant_and_mark_it_as_late() {
    let mut simulation = Simulation::idle_with_directories(1, 3);
    for process in simulation.slots.iter_mut().flatten() {
        process.grant_reader = None;
        process.engine.log_grants([KEY]);
    }

    let leader = simulation.leader().expect("a leader");
    let held = simulation.try_key().expect("it is free");
    simulation.slots[usize::from(leader)] = None;
    simulation.run(STEP_MICROSECONDS);
    simulation.confirm(&release(1, held));
    simulation.run(STEP_MICROSECONDS);

    for process in simulation.slots.iter_mut().flatten() {
        let mut records = Vec::new();
        process.engine.take_grants(usize::MAX, &mut records);
        let records: Vec<_> = records.iter().map(|it| (it.number, it.token, it.is_late)).collect();
        assert_eq!(records, [(1, held.get(), true), (2, held.get(), false)]);
    }
}
