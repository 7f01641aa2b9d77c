//! Nodes with a state directory that are stopped and go on as the same members. This may happen to
//! any number of them at once.

use super::client::Client;
use super::event::Event;
use super::orphans::started;
use super::world::Simulation;
use crate::cluster::node::replicated::{NodeSettings, Replicated};
use crate::cluster::node::saved::{SavedNode, Unusable};
use crate::limits::EARLIER_PROCESS_COUNT_MAX;
use ticketing_lock_core::{Command, Instant};

/// Longest time for which a node is stopped, in microseconds.
const STOPPED_MICROSECONDS_MAX: u64 = 3_000_000;
/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// Time limit for nodes that go on to elect a leader.
const LEADER_MICROSECONDS_MAX: u64 = 700_000;

/// The locks of a process that goes on from this state.
pub(super) fn resumed(settings: NodeSettings, mut saved: &[u8], now: Instant) -> Replicated {
    let saved = SavedNode::read(&mut saved, settings.hash_seed, now);
    let saved = saved.expect("whole").expect("as written");
    Replicated::resume(settings, saved, now).expect("as saved")
}

impl Simulation {
    /// Ends a process that has handed its leadership over. It goes on later.
    pub(super) fn stop_and_go_on(&mut self, slot: u8) {
        let pause = self.world.random.below(STOPPED_MICROSECONDS_MAX);
        match self.stop_at_once(slot) {
            Some(saved) => self.world.after(pause, Event::GoOn { slot, saved }),
            None => self.start(slot),
        }
    }

    /// Ends a process and returns its state. `None` if it was no member.
    pub(super) fn stop_at_once(&mut self, slot: u8) -> Option<Vec<u8>> {
        let mut process = self.slots[usize::from(slot)].take()?;
        let local = process.local(self.world.now);
        let saved = process.engine.save(local);
        self.disconnect(slot, process);
        let mut bytes = Vec::new();
        saved?.write(&mut bytes).expect("into memory");
        Some(bytes)
    }

    fn generation(&self, slot: u8) -> Option<u32> {
        let process = self.slots[usize::from(slot)].as_ref()?;
        process.engine.locks.bootstrap.member().map(|(_, node)| node.generation())
    }

    fn holder_count(&self) -> usize {
        self.clients.iter().filter_map(Client::holding).count()
    }

    /// Stops all nodes while locks are held, and starts them again after `pause` microseconds.
    fn stop_all_for(&mut self, pause: u64) {
        self.run(START_MICROSECONDS);
        while self.holder_count() == 0 {
            self.run(1_000);
        }
        let count = self.slots.len() as u8;
        let term = self.term();
        let saved: Vec<_> = (0..count).map(|slot| self.stop_at_once(slot)).collect();
        self.run(pause);
        for (slot, saved) in (0..).zip(saved) {
            self.start_from(slot, saved.as_deref());
            assert_eq!(self.generation(slot), Some(1), "the same member");
        }
        let began = self.world.now;
        while self.leader().is_none() {
            self.run(1_000);
        }
        assert!(self.world.now < began + LEADER_MICROSECONDS_MAX, "{}", self.world.now - began);
        assert!(self.term() > term, "the terms go on");
        self.heal_and_check();
    }
}

#[test]
fn stopped_clusters_go_on_with_their_locks() {
    for seed in 0..10 {
        let slot_count = if seed % 2 == 0 { 3 } else { 5 };
        Simulation::new(seed, slot_count).stop_all_for(seed * 300_000);
    }
}

#[test]
fn a_leader_saves_what_it_has_not_proposed_yet() {
    let (mut simulation, leader, _) = started(1);
    let last = |locks: &Replicated| locks.log.as_ref().expect("a member").status().last;
    let locks = &mut simulation.slots[usize::from(leader)].as_mut().expect("leads").engine.locks;
    let (settings, before) = (locks.settings, last(locks));
    locks.enqueue(Command::ClearWaiters);
    let saved = simulation.stop_at_once(leader).expect("a member");
    assert_eq!(last(&resumed(settings, &saved, Instant::from_nanos(0))), before + 1);
}

#[test]
fn a_state_that_a_newer_version_has_saved_is_not_used() {
    let mut simulation = Simulation::new(1, 3);
    simulation.run(START_MICROSECONDS);
    let locks = &mut simulation.slots[0].as_mut().expect("runs").engine.locks;
    locks.versions.own += 1;
    let (settings, now) = (locks.settings, Instant::from_nanos(0));
    let saved = locks.save(now).expect("a member");
    assert_eq!(Replicated::resume(settings, saved, now).err(), Some(Unusable::Version));
}

/// A node is stopped and goes on. Then a copy of its state directory is started in its place.
#[test]
fn a_copy_of_a_state_directory_is_refused_and_joins_as_a_new_member() {
    for seed in 0..4 {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(START_MICROSECONDS);
        let slot = (simulation.leader().expect("a leader") + 1) % 3;
        let copy = simulation.stop_at_once(slot).expect("a member");
        simulation.start_from(slot, Some(&copy));
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(1));
        let last = simulation.stop_at_once(slot);
        assert!(last.is_some());
        simulation.start_from(slot, Some(&copy));
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(2), "seed {seed}");
        simulation.heal_and_check();
    }
}

/// While a node is stopped, another process takes over its slot.
#[test]
fn a_stopped_member_that_was_replaced_joins_as_a_new_one() {
    for seed in 0..4 {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(START_MICROSECONDS);
        let slot = (simulation.leader().expect("a leader") + 1) % 3;
        let saved = simulation.stop_at_once(slot).expect("a member");
        simulation.start(slot);
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(2), "seed {seed}");
        simulation.stop_at_once(slot);
        simulation.start_from(slot, Some(&saved));
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(3), "seed {seed}");
        simulation.heal_and_check();
    }
}

/// A node is started without its directory by mistake, and then with it.
#[test]
fn a_learner_is_removed_when_the_stopped_member_of_its_slot_returns() {
    let mut simulation = Simulation::new(1, 3);
    simulation.run(START_MICROSECONDS);
    let slot = (simulation.leader().expect("a leader") + 1) % 3;
    let saved = simulation.stop_at_once(slot).expect("a member");
    simulation.start(slot);
    assert!(simulation.run_until(|simulation| simulation.generation(slot).is_some()));
    simulation.stop_at_once(slot);
    simulation.start_from(slot, Some(&saved));
    simulation.heal_and_check();
    assert_eq!(simulation.generation(slot), Some(1));
}

/// The node that returns has never heard of the processes that the others name.
#[test]
fn any_number_of_restarts_keeps_the_members_while_one_node_is_stopped() {
    let mut simulation = Simulation::new(2, 3);
    simulation.run(START_MICROSECONDS);
    let absent = simulation.stop_at_once(2).expect("a member");
    for _ in 0..EARLIER_PROCESS_COUNT_MAX + 2 {
        for slot in 0..2 {
            let saved = simulation.stop_at_once(slot).expect("a member");
            simulation.start_from(slot, Some(&saved));
        }
        simulation.run(100_000);
    }
    simulation.start_from(2, Some(&absent));
    simulation.run(START_MICROSECONDS);
    assert_eq!([0, 1, 2].map(|slot| simulation.generation(slot)), [Some(1); 3]);
    simulation.heal_and_check();
}
