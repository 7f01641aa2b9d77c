//! The report of a busy key, in a cluster and on a durable single server.

use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{Caller, KEY};
use crate::requests::tests::{acquire, renew};

/// Longer than a wait or a period of the report, on any clock.
const STEP_MICROSECONDS: u64 = 7_000_000;

#[test]
fn only_the_leader_reports_a_busy_key() {
    for mut simulation in [Simulation::idle_single(1), Simulation::idle_with_directories(1, 3)] {
        let held = simulation.try_key().expect("it is free");
        let frames: Vec<_> = (1..=8).flat_map(|request| acquire(request, 1, 9, KEY)).collect();
        Caller::send(&mut simulation, &frames);
        let mut reports = Vec::new();
        for _ in 0..2 {
            simulation.run(STEP_MICROSECONDS);
            for slot in simulation.all_slots() {
                let incarnation = simulation.running(slot).expect("it runs").incarnation;
                simulation.with(slot, incarnation, |process, now| {
                    for busy in process.engine.take_busy_keys(now) {
                        reports.push((slot, busy.timeout_count, busy.holder.map(|it| it.token)));
                    }
                });
            }
        }
        let leader = simulation.leader().expect("a leader");
        assert_eq!(reports, [(leader, 8, Some(held.get()))], "reports of the busy key");
    }
}

#[test]
fn only_the_leader_counts_acquires_that_a_long_hold_has_blocked() {
    let mut simulation = Simulation::idle_with_directories(1, 3);
    let held = simulation.try_key().expect("it is free");
    Caller::send(&mut simulation, &[renew(1, held, KEY), acquire(2, 1, 9, KEY)].concat());
    simulation.run(STEP_MICROSECONDS);

    let leader = simulation.leader().expect("a leader");
    for slot in simulation.all_slots() {
        let counters = simulation.running(slot).expect("it runs").engine.counters();
        assert_eq!(counters.blocked, u64::from(slot == leader), "slot {slot}");
    }
}
