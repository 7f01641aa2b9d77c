//! Clients whose processes freeze, while their kernels keep the connections.

use crate::cluster::simulation::world::Simulation;

const ROUND_COUNT: usize = 3;
/// Makes waits and leases longer than the silence after which a waiter is skipped.
const STRETCH: u64 = 3;
const FROZEN_MICROSECONDS_MAX: u64 = 12_000_000;
/// Most other faults empty the queues, so they begin only when waiters may be skipped.
const CALM_MICROSECONDS: u64 = 5_000_000;
const FAULTY_MICROSECONDS: u64 = 3_000_000;
/// Time for the queues to fill.
const QUEUEING_MICROSECONDS: u64 = 1_500_000;
/// Longer than a stretched wait and lease together, on any clock.
const AFTERMATH_MICROSECONDS: u64 = 22_000_000;

impl Simulation {
    /// Freezes groups of clients, whatever they are doing. Other faults come before they thaw.
    pub(crate) fn run_with_freezes(&mut self) {
        self.clients.iter_mut().for_each(|client| client.stretch = STRETCH);
        for _ in 0..ROUND_COUNT {
            self.run(QUEUEING_MICROSECONDS);
            let (now, random) = (self.world.now, &mut self.world.random);
            for (number, client) in self.clients.iter_mut().enumerate() {
                if client.thaws_at < now && !random.one_in(4) {
                    client.thaws_at = now + FROZEN_MICROSECONDS_MAX / (1 + random.below(3));
                    if let Some(timeline) = &self.timeline {
                        timeline.add_fault(
                            now,
                            client.thaws_at,
                            &format!("client {number} is frozen"),
                        );
                    }
                }
            }
            self.run(CALM_MICROSECONDS);
            let first = self.world.random.below(FAULTY_MICROSECONDS);
            self.run_with_faults(first, FAULTY_MICROSECONDS);
        }
        self.clients.iter_mut().for_each(|client| client.stretch = 1);
        self.run(AFTERMATH_MICROSECONDS);
    }
}

#[test]
fn freezes_make_the_leader_skip_waiters() {
    let skips = |seed| {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run_with_freezes();
        simulation.heal_and_check();
        simulation.records.skipped_count() > 0
    };
    assert!((0..20).any(skips));
}
