//! A node that restarts again and again must not make its peers forget another node.

use crate::cluster::simulation::faults::restarts::{
    CRASH_LOOP_PAUSE_MICROSECONDS, CRASH_LOOP_RESTART_COUNT,
};
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;

#[test]
fn a_node_that_restarted_during_a_peers_crash_loop_can_elect_a_leader() {
    let mut simulation = Simulation::idle_with_directories(1, 3);
    let observer = simulation.leader().expect("a leader");
    let [late, looping] = [1, 2].map(|distance| (observer + distance) % 3);

    simulation.refuse_dials(late, START_MICROSECONDS);
    simulation.crash(late);
    for _ in 0..CRASH_LOOP_RESTART_COUNT {
        simulation.crash(looping);
        simulation.run(CRASH_LOOP_PAUSE_MICROSECONDS);
    }
    simulation.run(START_MICROSECONDS);

    simulation.end(looping);
    simulation.run(START_MICROSECONDS);
    simulation.serves_within(START_MICROSECONDS);
}
