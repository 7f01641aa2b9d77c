//! Nodes with a wrong value in their memory.

use crate::cluster::node::Exit;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::peer::ids::Incarnation;
use ticketing_lock_core::{Command, Owner, SessionId};

/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// Enough for several checksums.
const DETECTION_MICROSECONDS: u64 = 6_000_000;

impl Simulation {
    /// Changes the history of a node's state without an entry. The locks stay the same, so that the
    /// clients' locks can still be checked.
    pub(crate) fn corrupt(&mut self, slot: u8, value: u64) {
        tell!(self, Fault, "the lock table in the memory of slot {slot} is corrupted");
        let process = self.slots[usize::from(slot)].as_mut().expect("lives");
        self.corrupted.push(process.engine.member().expect("is a member"));
        let owner = Owner { session: SessionId::new(0, 0), request_id: value };
        let command = Command::Withdraw { owner, target: owner };
        let now = process.local(self.world.now);
        process.member_mut().replica.table_mut().apply(command, now, &mut drop);
    }

    pub(crate) fn is_corrupted(&self, slot: u8) -> bool {
        let process = self.slots[usize::from(slot)].as_ref();
        let member = process.and_then(|process| process.engine.member());
        member.is_some_and(|member| self.corrupted.contains(&member))
    }

    fn incarnations(&self) -> Vec<Incarnation> {
        self.slots.iter().flatten().map(|process| process.incarnation).collect()
    }

    /// The slots whose process was replaced in this time.
    fn replaced(&mut self, duration: u64) -> Vec<u8> {
        let before = self.incarnations();
        self.run(duration);
        let after = self.incarnations();
        let pairs = before.iter().zip(&after);
        (0..).zip(pairs).filter(|(_, (old, new))| old != new).map(|(slot, _)| slot).collect()
    }
}

#[test]
fn only_the_node_with_a_wrong_value_stops() {
    for (seed, slot_count, distance) in [(0, 3, 0), (1, 3, 1), (2, 5, 0), (3, 5, 1)] {
        let mut simulation = Simulation::new(seed, slot_count);
        simulation.run(START_MICROSECONDS);
        let leader = simulation.leader().expect("a leader");
        let wrong = (leader + distance) % slot_count;
        simulation.corrupt(wrong, 1);
        assert_eq!(simulation.replaced(DETECTION_MICROSECONDS), [wrong], "seed {seed}");
        assert!(matches!(simulation.exits[..], [(_, Exit::Diverged(_))]), "{:?}", simulation.exits);
        let before = simulation.granted_count();
        simulation.run(DETECTION_MICROSECONDS);
        assert!(simulation.granted_count() > before, "seed {seed}: no grants");
    }
}

#[test]
fn no_node_stops_without_a_majority() {
    for seed in 0..2 {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(START_MICROSECONDS);
        simulation.corrupt(0, 1);
        simulation.corrupt(1, 2);
        let before = simulation.granted_count();
        assert_eq!(simulation.replaced(DETECTION_MICROSECONDS), [] as [u8; 0], "seed {seed}");
        assert!(simulation.granted_count() > before, "seed {seed}: no grants");
        let process = simulation.slots[2].as_ref().expect("lives");
        let now = process.local(simulation.world.now);
        assert_eq!(process.engine.status(now).differing.len(), 2, "seed {seed}");
    }
}
