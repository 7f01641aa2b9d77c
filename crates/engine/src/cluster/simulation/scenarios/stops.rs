//! Nodes that resume from their state directories, and directories that must not be resumed.

use crate::cluster::disk::simulated::Directory;
use crate::cluster::node::Exit;
use crate::cluster::node::view::enqueue;
use crate::cluster::simulation::checks::promises::Promises;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::client::Client;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::cluster::simulation::world::event::Event;
use crate::marks::reached::{Mark, assert_reached};
use ticketing_lock_core::Command;
use ticketing_raft_log::Role;

/// Longest time for which a node is stopped, in microseconds.
const STOPPED_MICROSECONDS_MAX: u64 = 3_000_000;
/// Time limit from the start of a majority to the next grant.
pub(crate) const SERVING_MICROSECONDS_MAX: u64 = 1_000_000;

impl Simulation {
    /// Ends a process that has handed its leadership over. It is started again later.
    pub(crate) fn stop_for_a_while(&mut self, slot: u8) {
        let pause = self.world.random.below(STOPPED_MICROSECONDS_MAX);
        self.stop_at_once(slot);
        self.world.after(pause, Event::Start { slot });
    }

    pub(crate) fn stop_at_once(&mut self, slot: u8) {
        self.close_directory(slot);
        self.end_as(slot, "stops");
    }

    pub(crate) fn generation(&self, slot: u8) -> Option<u32> {
        let process = self.slots[usize::from(slot)].as_ref()?;
        process.engine.member().map(|(_, node)| node.generation())
    }

    pub(crate) fn a_follower(&self) -> u8 {
        (self.leader().expect("a leader") + 1) % self.slots.len() as u8
    }

    /// Stops the slot's process, and starts one with this directory. Returns the last directory.
    pub(crate) fn restart_with(&mut self, slot: u8, directory: Directory) -> Directory {
        self.stop_at_once(slot);
        let last = self.copy_directory(slot);
        self.disk(slot).files.put(directory);
        self.start(slot);
        last
    }

    /// Checks that a leader applies an entry of its own within this time.
    pub(crate) fn serves_within(&mut self, time_max: u64) {
        let end = self.world.now + time_max;
        let serves = |simulation: &Self| {
            let leader = simulation.leader().and_then(|slot| simulation.running(slot));
            leader.is_some_and(|leader| leader.view().is_up_to_date)
        };
        while !serves(self) {
            assert!(self.world.now < end, "nothing is granted\n{}", self.describe());
            self.run(1_000);
        }
    }
}

#[test]
fn stopped_clusters_go_on_with_their_locks() {
    for seed in 0..6 {
        let mut simulation = Simulation::with_directories(seed, if seed % 2 == 0 { 3 } else { 5 });
        while simulation.clients.iter().filter_map(Client::holding).count() == 0 {
            simulation.run(1_000);
        }
        let term = simulation.term();
        simulation.all_slots().for_each(|slot| simulation.stop_at_once(slot));
        simulation.run(seed * 300_000);
        for slot in simulation.all_slots() {
            simulation.start(slot);
            assert_eq!(simulation.generation(slot), Some(1), "the same member");
        }
        simulation.serves_within(SERVING_MICROSECONDS_MAX);
        assert!(simulation.term() > term, "the terms go on");
        simulation.heal_and_check();
    }
}

#[test]
fn a_leader_saves_what_it_has_not_proposed_yet() {
    let mut simulation = Simulation::with_directories(1, 3);
    simulation.finish_clients();
    let leader = simulation.leader().expect("a leader");
    let last = |simulation: &Simulation| simulation.log_of(leader).status().last;
    let before = last(&simulation);
    let process = simulation.slots[usize::from(leader)].as_mut().expect("leads");
    enqueue(&mut process.engine.locks, Command::ClearWaiters);
    simulation.stop_at_once(leader);
    simulation.start(leader);
    assert_eq!(last(&simulation), before + 1);
}

#[test]
fn a_copy_from_before_a_restart_is_refused_and_joins_as_a_new_member() {
    for seed in 0..3 {
        let mut simulation = Simulation::with_directories(seed, 3);
        // Without new entries, only the number of its processes gives the copy away.
        simulation.finish_clients();
        let slot = simulation.a_follower();
        let copy = simulation.copy_directory(slot);
        let last = simulation.log_of(slot).status().last;
        simulation.crash(slot);
        // Otherwise the new process would ask for an entry, to see when it has caught up.
        let process = simulation.slots[usize::from(slot)].as_mut().expect("runs");
        *process.member_mut().replica.orphans_mut() = Default::default();
        simulation.run(START_MICROSECONDS / 4);
        assert_eq!(simulation.generation(slot), Some(1));
        assert_eq!(simulation.log_of(slot).status().last, last);
        simulation.restart_with(slot, copy);
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(2), "seed {seed}");
        simulation.is_closing = false;
        simulation.heal_and_check();
        assert_eq!(simulation.exits, [(slot, Exit::Outdated)]);
    }
    assert_reached(Mark::OutdatedProcessRefused);
}

#[test]
fn a_copy_that_lacks_acknowledged_entries_joins_as_a_new_member() {
    let mut simulation = Simulation::with_directories(1, 3);
    let slot = simulation.a_follower();
    let copy = simulation.copy_directory(slot);
    simulation.run(START_MICROSECONDS / 4);
    // An append could bring the entries back before a heartbeat shows that they are missing.
    simulation.finish_clients();
    simulation.promises = Promises::default();
    simulation.restart_with(slot, copy);
    simulation.run(START_MICROSECONDS);
    assert_eq!(simulation.generation(slot), Some(2));
    simulation.is_closing = false;
    simulation.heal_and_check();
    assert_eq!(simulation.exits, [(slot, Exit::MissingEntries)]);
    assert_reached(Mark::EntriesMissing);
}

/// Each node runs once without its directory. Two old directories are then a majority of the first
/// members, which must not lead.
#[test]
fn the_directories_of_replaced_members_join_as_new_ones() {
    let mut simulation = Simulation::with_directories(2, 3);
    let old = [0, 1].map(|slot| {
        let old = simulation.restart_with(slot, Directory::default());
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(2));
        old
    });
    for (slot, old) in (0..).zip(old) {
        simulation.restart_with(slot, old);
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(3));
    }
    simulation.heal_and_check();
    simulation.exits.sort_by_key(|(slot, _)| *slot);
    assert_eq!(simulation.exits, [(0, Exit::Outdated), (1, Exit::Outdated)]);
}

#[test]
fn two_replaced_members_that_return_together_elect_no_leader() {
    // The seed decides whether a Raft message or a report reveals the removed member first.
    for seed in 0..4 {
        let mut simulation = Simulation::with_directories(seed, 3);
        let old = [0, 1].map(|slot| {
            let old = simulation.restart_with(slot, Directory::default());
            simulation.run(START_MICROSECONDS);
            old
        });
        simulation.stop_at_once(2);
        for (slot, old) in (0..).zip(old) {
            simulation.restart_with(slot, old);
        }
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.leader(), None);
    }
    assert_reached(Mark::RemovedSenderTold);
}

/// A node is started without its directory by mistake, and then with it.
#[test]
fn a_learner_is_removed_when_the_member_of_its_slot_returns() {
    let mut simulation = Simulation::with_directories(1, 3);
    let slot = simulation.a_follower();
    let own = simulation.restart_with(slot, Directory::default());
    assert!(simulation.run_until(|simulation| simulation.generation(slot).is_some()));
    simulation.restart_with(slot, own);
    simulation.heal_and_check();
    assert_eq!(simulation.generation(slot), Some(1));
    assert_reached(Mark::StaleLearnerRemoved);
}

#[test]
fn a_removed_learner_that_returns_joins_again() {
    for later_member_count in 0..2 {
        let mut simulation = Simulation::with_directories(1, 3);
        let slot = simulation.a_follower();
        let own = simulation.restart_with(slot, Directory::default());
        while !simulation.has_log(slot) {
            simulation.run(10);
        }
        assert_eq!(simulation.log_of(slot).role(), Role::Learner);
        let learner = simulation.restart_with(slot, own);
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(1));
        for _ in 0..later_member_count {
            simulation.restart_with(slot, Directory::default());
            simulation.run(START_MICROSECONDS);
        }
        simulation.restart_with(slot, learner);
        simulation.run(START_MICROSECONDS);
        assert_eq!(simulation.generation(slot), Some(3 + later_member_count));
        simulation.heal_and_check();
    }
    assert_reached(Mark::RemovedLearnerTold);
}

/// The node that returns has never heard of the processes that ran meanwhile.
#[test]
fn any_number_of_restarts_keeps_the_members_while_one_node_is_stopped() {
    let mut simulation = Simulation::with_directories(2, 3);
    simulation.stop_at_once(2);
    for _ in 0..70 {
        simulation.crash_together(0..2);
        simulation.run(100_000);
    }
    simulation.start(2);
    simulation.run(START_MICROSECONDS);
    assert_eq!([0, 1, 2].map(|slot| simulation.generation(slot)), [Some(1); 3]);
    simulation.heal_and_check();
}

#[test]
fn emptied_directories_are_written_again_and_the_moved_ones_are_void() {
    let mut simulation = Simulation::with_directories(3, 3);
    let process_count = simulation.incarnations;
    let moved = [0, 1, 2].map(|slot| simulation.lose_directory(slot));
    simulation.run(2 * START_MICROSECONDS);
    assert_eq!(simulation.incarnations, process_count, "no process has ended");
    assert!(moved.iter().all(|moved| !moved.has_member()), "an outdated copy is left");
    simulation.cut_power(0..3);
    simulation.serves_within(SERVING_MICROSECONDS_MAX);
    assert_eq!([0, 1, 2].map(|slot| simulation.generation(slot)), [Some(1); 3]);
    simulation.heal_and_check();
}

#[test]
fn a_cluster_that_is_restored_from_a_backup_repeats_no_token() {
    let mut simulation = Simulation::new(4, 3);
    simulation.conditions.has_exact_clocks = true;
    simulation.keep_directories(0..3);
    simulation.run(START_MICROSECONDS / 4);
    let backup = [0, 1, 2].map(|slot| simulation.copy_directory(slot));
    simulation.run(START_MICROSECONDS / 4);
    simulation.finish_clients();
    let (newest, before) = (simulation.records.newest_token(), simulation.granted_count());
    (0..3).for_each(|slot| assert!(simulation.end(slot)));
    (simulation.promises, simulation.histories) = Default::default();
    for (slot, directory) in (0..).zip(backup) {
        simulation.restart_with(slot, directory);
    }
    simulation.is_closing = false;
    while simulation.granted_count() == before {
        simulation.run(100);
    }
    // Few tokens may have followed the backup, so only a leap shows that the clock has lifted them.
    assert!(simulation.records.newest_token() > newest + 10_000);
}
