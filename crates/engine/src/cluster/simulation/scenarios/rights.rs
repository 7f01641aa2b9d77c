//! Applications that share a cluster.

use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::cluster::simulation::world::{Process, Simulation};
use crate::requests::access::logins::Login;
use crate::requests::tests::rights::{Server, disturbs};
use crate::requests::{Outgoing, Turn};
use ticketing_lock_core::{LockTable, SessionId};

/// Time until a majority has recorded a request.
const COMMIT_MICROSECONDS: u64 = 10_000;

struct Leader {
    simulation: Simulation,
    slot: u8,
}

impl Leader {
    fn new(seed: u64) -> Self {
        let mut simulation = Simulation::new(seed, 3);
        simulation.is_closing = true;
        simulation.run(START_MICROSECONDS);
        Self { slot: simulation.leader().expect("a leader"), simulation }
    }

    fn process(&self) -> &Process {
        self.simulation.running(self.slot).expect("lives")
    }
}

impl Server for Leader {
    fn log_in(&mut self, login: Login) -> SessionId {
        let random = self.simulation.world.random.number();
        let process = self.simulation.slots[usize::from(self.slot)].as_mut().expect("lives");
        let session = process.engine.reserve(random).expect("an index");
        process.engine.open_as(session, login).expect("there is room");
        session
    }

    fn execute(&mut self, session: SessionId, input: &[u8]) -> Turn {
        let _ = self.simulation.turn_of(self.slot, session, input);
        self.simulation.run(COMMIT_MICROSECONDS);
        self.simulation.turn_of(self.slot, session, &[]).0
    }

    fn disconnect(&mut self, session: SessionId) {
        self.simulation.with(self.slot, self.process().incarnation, |process, now| {
            process.engine.close(session, &Outgoing::default(), now);
        });
        self.simulation.run(COMMIT_MICROSECONDS);
    }

    fn table(&self) -> &LockTable {
        self.process().engine.table()
    }
}

#[test]
fn no_frame_of_one_application_changes_the_locks_of_another() {
    for seed in 0..20 {
        assert!(!disturbs(&mut Leader::new(seed), seed, false), "seed {seed}");
    }
    assert!(disturbs(&mut Leader::new(0), 0, true), "the requests are harmless anyway");
}
