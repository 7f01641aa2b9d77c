//! Nodes that are far from each other.

use crate::cluster::simulation::world::Simulation;
use std::time::Duration;

/// Time until all nodes know a leader and have measured the way to each other.
const START_MICROSECONDS: u64 = 6_000_000;
/// The time that a message and its answer take.
const ROUND_TRIP_MICROSECONDS: u64 = 100_000;

#[test]
fn elections_follow_the_measured_distance() {
    for seed in 0..4 {
        let mut simulation = Simulation::new(seed, 3);
        simulation.world.distance = ROUND_TRIP_MICROSECONDS / 2;
        simulation.run(START_MICROSECONDS);
        let measured = ROUND_TRIP_MICROSECONDS * 9 / 10..ROUND_TRIP_MICROSECONDS * 5 / 4;
        for process in simulation.slots.iter().flatten() {
            let longest = process.view().peers.longest_round_trip();
            // On the process's own clock.
            let is_right = measured.contains(&(longest.as_micros() as u64));
            assert!(is_right, "seed {seed}: {longest:?}");
        }
        let leader = simulation.leader().expect("a leader");
        let (began, term) = (simulation.world.now, simulation.term());
        simulation.crash(leader);
        assert!(simulation.run_until(|simulation| simulation.leader().is_some()), "seed {seed}");
        let time = Duration::from_micros(simulation.world.now - began);
        assert!(time < Duration::from_millis(800), "seed {seed}: {time:?}");
        assert_eq!(simulation.term(), term + 1, "seed {seed}: an election failed");
    }
}
