//! Clusters that crash as a whole and begin again from what their state directories remember.

use super::client::Client;
use super::world::Simulation;
use crate::cluster::membership::waiting::WaitReason;
use crate::limits::LIFE_OVER_TIME_MIN;
use crate::peer::message::LeaseRecord;
use std::ops::Range;
use ticketing_test_models::network::LinkState;

/// Time until all nodes know a leader.
const START_MICROSECONDS: u64 = 4_000_000;
/// The longest possible lease with its margin, on the slowest and the fastest clock.
const LONGEST_WAIT: Range<u64> = 250_000_000..315_000_000;
/// The same for the leases that the clients use, and the time to begin again.
const SHORT_WAIT: Range<u64> = 1_000_000..8_000_000;

impl Simulation {
    /// Gives all nodes state directories. This has to come before the bootstrap.
    pub(super) fn keep_directories(&mut self) {
        let slot_count = self.slots.len() as u8;
        self.directories = Some(vec![None; usize::from(slot_count)]);
        self.crash_together(0..slot_count);
    }

    /// A running cluster whose nodes have state directories.
    pub(super) fn with_directories(seed: u64, slot_count: u8) -> Self {
        let mut simulation = Self::new(seed, slot_count);
        simulation.keep_directories();
        simulation.run(START_MICROSECONDS);
        assert!(simulation.granted_count() > 0);
        simulation
    }

    /// Kills these processes at the same time. New ones start with their directories.
    pub(super) fn crash_together(&mut self, slots: impl IntoIterator<Item = u8>) {
        let dead: Vec<_> = slots
            .into_iter()
            .filter_map(|slot| Some((slot, self.slots[usize::from(slot)].take()?)))
            .collect();
        for (slot, process) in dead {
            self.disconnect(slot, process);
            self.start(slot);
        }
    }

    pub(super) fn lose_directory(&mut self, slot: u8) {
        self.directories.as_mut().expect("there are some")[usize::from(slot)] = None;
    }

    /// As if the slot's process had just joined. The next life waits as long as possible.
    fn forget_leases(&mut self, slot: u8) {
        let directory = &mut self.directories.as_mut().expect("there are some")[usize::from(slot)];
        directory.as_mut().expect("a member").leases = LeaseRecord::default();
    }

    /// Lets the disks of these slots hang, and all others work.
    fn hang_disks(&mut self, slots: &[u8]) {
        for (slot, process) in (0..).zip(&mut self.slots) {
            process.as_mut().expect("lives").is_recording = slots.contains(&slot);
        }
    }

    /// Checks that the cluster grants again, after a time in this range. The records fail the test
    /// if a token falls or a key has two holders.
    fn comes_back_after(&mut self, wait: &Range<u64>) {
        let (crashed, before) = (self.world.now, self.granted_count());
        while self.granted_count() == before {
            self.try_now_and_then(1_000_000);
            assert!(self.world.now < crashed + wait.end, "nothing is granted");
        }
        assert!(self.world.now > crashed + wait.start, "granted too early");
        self.heal_and_check();
    }

    /// Waits until no lease of an earlier life can run any more.
    pub(super) fn wait_for_old_leases(&mut self) {
        // The last faults have to end, and survivors have to give up.
        let end = self.world.now + 2 * SHORT_WAIT.end + LONGEST_WAIT.end;
        let is_over = |simulation: &Self| {
            let leader =
                simulation.leader().and_then(|slot| simulation.slots[usize::from(slot)].as_ref());
            leader.is_some_and(|leader| {
                let locks = &leader.engine.locks;
                locks.replica.table.token_last() > 0 && !locks.replica.has_old_leases
            })
        };
        // A survivor of the last life may still lead it.
        self.run(START_MICROSECONDS);
        while !is_over(self) {
            self.try_now_and_then(1_000_000);
            assert!(self.world.now < end, "the next life does not begin\n{}", self.describe());
        }
    }

    /// Runs with clients that mostly do nothing, which is faster.
    fn try_now_and_then(&mut self, duration: u64) {
        let end = self.world.now + duration;
        while self.world.now < end {
            self.is_closing = true;
            self.run(900_000);
            self.is_closing = false;
            self.run(100_000);
        }
    }

    fn never_comes_back(&mut self, slot: u8, reason: &WaitReason) {
        // Replies that are on their way may still arrive.
        self.run(START_MICROSECONDS);
        let before = self.granted_count();
        self.try_now_and_then(LONGEST_WAIT.end);
        assert_eq!(self.granted_count(), before, "a lock was granted");
        let process = self.slots[usize::from(slot)].as_ref().expect("lives");
        assert_eq!(&process.engine.locks.waiting(process.local(self.world.now)), reason);
    }
}

#[test]
fn a_cluster_that_crashes_as_a_whole_waits_for_the_longest_lease_in_use() {
    for seed in 0..6 {
        let mut simulation = Simulation::with_directories(seed, if seed % 2 == 0 { 3 } else { 5 });
        simulation.crash_together(0..5.min(simulation.slots.len() as u8));
        simulation.comes_back_after(&SHORT_WAIT);
    }
}

#[test]
fn a_survivor_and_a_lost_directory_do_not_prevent_the_next_life() {
    let mut simulation = Simulation::with_directories(2, 5);
    simulation.lose_directory(1);
    simulation.crash_together([1, 3, 4]);
    // The survivors have to give up first.
    simulation.comes_back_after(&(SHORT_WAIT.start..SHORT_WAIT.end + START_MICROSECONDS));
}

#[test]
fn a_leader_that_survives_delays_the_next_life_no_longer_than_a_follower() {
    for seed in 0..4 {
        let mut simulation = Simulation::with_directories(seed, 3);
        let leader = simulation.leader().expect("a leader");
        let survivor = simulation.running(leader).expect("leads").incarnation;
        simulation.crash_together([(leader + 1) % 3, (leader + 2) % 3]);
        simulation.run(LIFE_OVER_TIME_MIN.as_micros() as u64 + 450_000);
        assert!(simulation.process(leader, survivor).is_none(), "seed {seed}");
    }
}

/// A crash before that costs the longest possible wait.
#[test]
fn the_directories_know_the_leases_soon_after_a_life_has_begun() {
    for seed in 0..4 {
        let mut simulation = Simulation::with_directories(seed, 3);
        simulation.crash_together(0..3);
        while simulation.logs().count() == 0 {
            simulation.run(1_000);
        }
        simulation.run(200_000);
        simulation.crash_together(0..3);
        simulation.comes_back_after(&SHORT_WAIT);
    }
}

#[test]
fn a_life_that_begins_after_a_long_wait_reports_no_missing_majority() {
    let mut simulation = Simulation::with_directories(16, 3);
    simulation.stop_at_once(2);
    simulation.crash_together(0..2);
    simulation.run(2 * START_MICROSECONDS);
    simulation.start(2);
    while simulation.leader().is_none() {
        simulation.run(1_000);
        for process in simulation.slots.iter().flatten() {
            assert_eq!(process.engine.locks.no_leader(process.local(simulation.world.now)), None);
        }
    }
}

#[test]
fn lost_directories_of_a_minority_do_not_lengthen_the_wait() {
    for (slot_count, lost) in [(3, 0..1), (3, 1..2), (3, 2..3), (5, 0..2)] {
        let mut simulation = Simulation::with_directories(11, slot_count);
        lost.for_each(|slot| simulation.lose_directory(slot));
        simulation.crash_together(0..slot_count);
        simulation.comes_back_after(&SHORT_WAIT);
    }
}

#[test]
fn a_node_that_is_stopped_while_the_others_crash_does_not_lengthen_the_wait() {
    for slot in 0..3 {
        let mut simulation = Simulation::with_directories(14, 3);
        let saved = simulation.stop_at_once(slot).expect("a member");
        simulation.run(START_MICROSECONDS);
        simulation.crash_together(0..3);
        simulation.start_from(slot, Some(&saved));
        simulation.comes_back_after(&SHORT_WAIT);
    }
}

#[test]
fn a_crash_right_after_an_orderly_restart_does_not_lengthen_the_wait() {
    let mut simulation = Simulation::with_directories(15, 3);
    for slot in 0..3 {
        let saved = simulation.stop_at_once(slot).expect("a member");
        simulation.start_from(slot, Some(&saved));
    }
    simulation.run(1_000);
    simulation.crash_together(0..3);
    simulation.comes_back_after(&SHORT_WAIT);
}

/// The directory of the leader may be the one that is lost.
#[test]
fn no_longer_lease_is_granted_before_a_majority_has_recorded_it() {
    let mut simulation = Simulation::with_directories(12, 3);
    simulation.run(START_MICROSECONDS);
    let leader = simulation.leader().expect("a leader");
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    // The clients ask for 60 s from now on.
    let unstable = std::mem::replace(&mut simulation.stable_since, simulation.world.now);
    simulation.hang_disks(&followers);
    for _ in 0..300 {
        simulation.run(1_000);
        assert!(!is_granted(&simulation));
    }
    simulation.hang_disks(&followers[1..]);
    assert!(simulation.run_until(|simulation| is_granted(simulation)));
    simulation.stable_since = unstable;
    simulation.lose_directory(leader);
    simulation.crash_together(0..3);
    simulation.run(START_MICROSECONDS);
    simulation.comes_back_after(&(56_000_000..80_000_000));
}

/// Whether a client holds a long lease.
fn is_granted(simulation: &Simulation) -> bool {
    let soon = simulation.world.now + START_MICROSECONDS;
    simulation.clients.iter().filter_map(Client::holding).any(|held| held.until > soon)
}

#[test]
fn the_directories_forget_a_long_lease_that_is_no_longer_used() {
    let mut simulation = Simulation::with_directories(13, 3);
    simulation.run(START_MICROSECONDS);
    let unstable = std::mem::replace(&mut simulation.stable_since, simulation.world.now);
    assert!(simulation.run_until(|simulation| is_granted(simulation)));
    simulation.stable_since = unstable;
    simulation.try_now_and_then(100_000_000);
    simulation.crash_together(0..3);
    simulation.comes_back_after(&SHORT_WAIT);
}

/// Otherwise the leases that run at that time would be unknown after a crash.
#[test]
fn no_longer_lease_is_granted_before_the_directory_has_recorded_it() {
    let mut simulation = Simulation::with_directories(5, 3);
    simulation.run(START_MICROSECONDS);
    // The clients ask for longer leases from now on, and the disks do not answer.
    simulation.stable_since = simulation.world.now;
    simulation.slots.iter_mut().flatten().for_each(|process| process.is_recording = true);
    for _ in 0..300 {
        simulation.run(1_000);
        assert!(!is_granted(&simulation));
    }
    simulation.slots.iter_mut().flatten().for_each(|process| process.is_recording = false);
    while !is_granted(&simulation) {
        simulation.run(1_000);
    }
    simulation.heal_and_check();
}

/// In one slot, a process has run with another directory. The old one does not know its leases.
#[test]
fn a_directory_that_has_missed_a_process_does_not_shorten_the_wait() {
    for slot in 0..3 {
        let mut simulation = Simulation::with_directories(6, 3);
        let at = usize::from(slot);
        let old = simulation.directories.as_ref().expect("there are some")[at];
        simulation.lose_directory(slot);
        simulation.crash(slot);
        simulation.run(START_MICROSECONDS);
        simulation.directories.as_mut().expect("there are some")[at] = old;
        simulation.crash_together(0..3);
        simulation.comes_back_after(&LONGEST_WAIT);
    }
}

/// One process waits from the start, while the others still grant locks.
#[test]
fn the_wait_begins_when_no_node_grants_locks_any_more() {
    let mut simulation = Simulation::with_directories(7, 3);
    simulation.lose_directory(0);
    simulation.crash(0);
    for other in 1..3 {
        simulation.world.set_link(0, other, LinkState::Silent);
        simulation.world.set_link(other, 0, LinkState::Silent);
    }
    simulation.try_now_and_then(LONGEST_WAIT.end);
    simulation.forget_leases(1);
    simulation.crash_together([1, 2]);
    for other in 1..3 {
        simulation.heal_link(0, other);
        simulation.heal_link(other, 0);
    }
    simulation.comes_back_after(&LONGEST_WAIT);
}

#[test]
fn a_node_that_crashes_during_the_wait_does_not_shorten_it() {
    let mut simulation = Simulation::with_directories(3, 3);
    simulation.forget_leases(0);
    simulation.crash_together(0..3);
    simulation.try_now_and_then(100_000_000);
    let leader = simulation.leader().expect("the next life has begun");
    simulation.crash(leader);
    simulation.run(START_MICROSECONDS);
    simulation.crash((leader + 1) % 3);
    simulation.run(START_MICROSECONDS);
    let before = simulation.granted_count();
    simulation.try_now_and_then(100_000_000);
    assert_eq!(simulation.granted_count(), before, "granted too early");
    // The directories still know of the leases before the first crash.
    simulation.crash_together(0..3);
    simulation.comes_back_after(&LONGEST_WAIT);
}

/// The directories must not know less than before until the first entry has the old leases.
#[test]
fn a_crash_at_the_beginning_of_a_life_does_not_shorten_the_wait() {
    let mut simulation = Simulation::with_directories(9, 3);
    simulation.forget_leases(0);
    simulation.crash_together(0..3);
    let logs = |simulation: &Simulation| {
        let processes = simulation.slots.iter().flatten();
        processes.filter(|process| process.engine.locks.log.is_some()).count()
    };
    while logs(&simulation) < 3 {
        simulation.run(1_000);
    }
    assert_eq!(simulation.leader(), None, "the first entry is still missing");
    simulation.crash_together(0..3);
    simulation.comes_back_after(&LONGEST_WAIT);
}

/// Otherwise a directory that has missed this process could look like all others.
#[test]
fn no_process_joins_before_the_leader_has_recorded_it() {
    joins_after_the_disk(0);
}

#[test]
fn no_process_joins_before_a_majority_has_recorded_it() {
    joins_after_the_disk(2);
}

/// The disk that hangs is so many slots after that of the leader.
fn joins_after_the_disk(distance: u8) {
    let mut simulation = Simulation::with_directories(10, 3);
    let leader = simulation.leader().expect("a leader");
    let slot = (leader + 1) % 3;
    simulation.hang_disks(&[(leader + distance) % 3]);
    simulation.crash(slot);
    simulation.run(START_MICROSECONDS);
    let is_member = |simulation: &Simulation| {
        let process = simulation.slots[usize::from(slot)].as_ref().expect("lives");
        process.engine.locks.log.is_some()
    };
    assert!(!is_member(&simulation));
    simulation.slots.iter_mut().flatten().for_each(|process| process.is_recording = false);
    simulation.run(START_MICROSECONDS);
    assert!(is_member(&simulation));
    simulation.heal_and_check();
}

#[test]
fn a_first_start_that_is_interrupted_after_the_commit_does_not_end_the_identity() {
    for crashed in [0..1, 1..3, 0..3] {
        let mut simulation = Simulation::new(17, 3);
        simulation.keep_directories();
        while simulation.logs().count() == 0 {
            simulation.run(1);
        }
        assert_eq!(simulation.logs().count(), 1, "only the coordinator is a member");
        simulation.crash_together(crashed);
        simulation.wait_for_old_leases();
        simulation.heal_and_check();
    }
}

#[test]
fn without_a_majority_of_the_directories_an_identity_is_over() {
    let mut simulation = Simulation::with_directories(4, 3);
    simulation.lose_directory(0);
    simulation.lose_directory(2);
    simulation.crash_together(0..3);
    simulation.never_comes_back(1, &WaitReason::TooFewDirectories { lost: vec![0, 2] });
}

/// It cannot be told from one that was never used. Its old processes may still be running.
#[test]
fn an_identity_without_any_record_does_not_begin_after_its_window() {
    let mut simulation = Simulation::with_window(8, 3, 3_000_000);
    simulation.keep_directories();
    simulation.run(START_MICROSECONDS);
    (0..3).for_each(|slot| simulation.lose_directory(slot));
    simulation.crash_together(0..3);
    simulation.never_comes_back(1, &WaitReason::CannotBootstrap);
}
