//! The report of a busy key, in a cluster and on a durable single server.

use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{Caller, KEY};
use crate::requests::tests::acquire;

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
