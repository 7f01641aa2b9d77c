//! Clusters that an operator drains, while their nodes crash.

use crate::cluster::simulation::world::Simulation;

const POLL_MICROSECONDS: u64 = 10_000;
/// Longer than the longest lease, and the return of a node.
const DRAIN_MICROSECONDS_MAX: u64 = 15_000_000;

impl Simulation {
    fn set_draining(&mut self, slot: u8, is_on: bool) {
        let incarnation = self.running(slot).expect("lives").incarnation;
        self.with(slot, incarnation, |process, now| process.engine.set_draining(is_on, now));
    }

    /// Whether the command would report success on some node.
    fn is_drained(&self) -> bool {
        self.slots.iter().flatten().any(|process| {
            let wait = process.engine.drain_wait(process.local(self.world.now));
            process.engine.is_draining() && wait.is_none()
        })
    }

    /// A crash may end the drain before another node knows of it. The operator then asks again.
    fn drain_until_done(&mut self) {
        let end = self.world.now + DRAIN_MICROSECONDS_MAX;
        while !self.is_drained() {
            assert!(self.world.now < end, "the drain does not end\n{}", self.describe());
            let is_asking = self.slots.iter().flatten().any(|process| {
                process.engine.drain_outcome(true, process.local(self.world.now)).is_none()
            });
            if !is_asking && self.draining_count() == 0 {
                let slot = self.all_slots().find(|slot| self.running(*slot).is_some());
                self.set_draining(slot.expect("a node runs"), true);
            }
            self.run(POLL_MICROSECONDS);
        }
    }
}

#[test]
fn after_a_drain_nothing_is_held_or_granted_whichever_node_crashes_at_any_step() {
    for seed in 0..12 {
        let count = if seed % 4 == 3 { 5 } else { 3 };
        let mut simulation = Simulation::new(seed, count);
        simulation.keep_directories(0..count);
        simulation.run(3_000_000);
        simulation.set_draining((seed % 3) as u8, true);
        let delay = simulation.world.random.below(if seed % 2 == 0 { 30_000 } else { 1_000_000 });
        simulation.run(delay);
        simulation.crash(simulation.leader().expect("a leader"));
        simulation.drain_until_done();

        let granted = simulation.granted_count();
        assert!(granted > 0, "seed {seed}: there was nothing to drain");
        for _ in 0..2 {
            let leader = simulation.leader().expect("a leader");
            let table = simulation.running(leader).expect("lives").engine.table();
            assert_eq!(table.key_count(), 0, "seed {seed}");
            simulation.crash(leader);
            simulation.run(3_000_000);
        }
        assert_eq!(simulation.granted_count(), granted, "seed {seed}");

        simulation.set_draining(simulation.leader().expect("a leader"), false);
        simulation.heal_and_check();
        assert!(simulation.slots.iter().flatten().all(|process| !process.engine.is_draining()));
    }
}

#[test]
fn a_drain_does_not_end_while_a_node_is_silent() {
    let mut simulation = Simulation::new(1, 3);
    simulation.run(3_000_000);
    let leader = simulation.leader().expect("a leader");
    simulation.pause_for((leader + 1) % 3, DRAIN_MICROSECONDS_MAX);
    simulation.set_draining(leader, true);
    simulation.run(DRAIN_MICROSECONDS_MAX - POLL_MICROSECONDS);
    assert_eq!(simulation.running(leader).expect("lives").engine.table().key_count(), 0);
    assert!(!simulation.is_drained());
    simulation.drain_until_done();
}
