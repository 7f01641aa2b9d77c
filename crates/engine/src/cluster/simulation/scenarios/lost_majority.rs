//! Clusters that have lost most of their state, and must not grant or bootstrap again.

use crate::cluster::membership::outlook::Outlook;
use crate::cluster::membership::waiting::WaitReason;
use crate::cluster::simulation::faults::ambushes::Stage;
use crate::cluster::simulation::world::Simulation;
use crate::marks::reached::{Mark, assert_reached};
use ticketing_test_models::network::LinkState;

impl Simulation {
    /// Bootstraps the cluster without the last slot's process, then restarts all others.
    fn lose_founders(&mut self) {
        while self.slots[0].as_ref().is_some_and(|process| process.view().log.is_none()) {
            self.run(10);
        }
        let last = self.slots.len() as u8 - 1;
        for slot in 0..last {
            self.world.set_link(slot, last, LinkState::Silent);
            self.world.set_link(last, slot, LinkState::Silent);
        }
        self.run(4_000_000);
        let before = self.granted_count();
        assert!(before > 0);
        assert!(self.slots[usize::from(last)].as_ref().expect("lives").view().log.is_none());
        (0..last).for_each(|slot| self.crash(slot));
        (0..last).for_each(|slot| self.heal_link(slot, last));
        (0..last).for_each(|slot| self.heal_link(last, slot));
        self.run(30_000_000);
        self.check_records();
        assert_eq!(self.granted_count(), before, "a lock was granted");
        let process = self.slots[usize::from(last)].as_ref().expect("lives");
        let local = process.local(self.world.now);
        assert_eq!(
            process.engine.status(local).waiting.expect("no member"),
            WaitReason::MaybeBootstrapped
        );
    }

    /// Restarts two of three nodes at the same time.
    fn lose_majority(&mut self) {
        self.run(4_000_000);
        assert!(self.granted_count() > 0);
        self.crash(0);
        self.crash(1);
        self.run(2_000_000);
        let before = self.granted_count();
        self.run(30_000_000);
        assert_eq!(self.granted_count(), before, "a lock was granted");
        self.check_records();
        let process = self.slots[0].as_ref().expect("lives");
        let local = process.local(self.world.now);
        let over = WaitReason::NoLeader(Outlook::Over { lost: vec![0, 1] });
        assert_eq!(process.engine.status(local).waiting.expect("no member"), over);
    }

    /// Restarts all nodes after the bootstrap window.
    fn restart_all_late(&mut self) {
        self.run(4_000_000);
        for slot in 0..self.slots.len() as u8 {
            self.crash(slot);
        }
        let before = self.granted_count();
        self.run(10_000_000);
        assert_eq!(self.granted_count(), before, "a lock was granted");
        self.check_records();
        let process = self.slots[0].as_ref().expect("lives");
        let local = process.local(self.world.now);
        assert_eq!(
            process.engine.status(local).waiting.expect("no member"),
            WaitReason::CannotBootstrap
        );
    }
}

#[test]
fn a_cluster_whose_majority_lost_its_state_never_grants_again() {
    for seed in 0..4 {
        Simulation::new(seed, 3).lose_majority();
    }
}

#[test]
fn no_cluster_bootstraps_after_the_window() {
    Simulation::with_window(1, 3, 3_000_000).restart_all_late();
}

#[test]
fn a_process_that_missed_the_bootstrap_does_not_bootstrap_again() {
    for seed in 0..4 {
        Simulation::new(seed, 3).lose_founders();
        Simulation::new(seed, 5).lose_founders();
    }
    assert_reached(Mark::BootstrapMayBeMissed);
}

/// Returns a cluster in which a node has lost its state and is rejoining, with the slots of that
/// node, the other follower and the leader.
fn with_learner() -> (Simulation, [u8; 3]) {
    let mut simulation = Simulation::new(1, 3);
    simulation.run(4_000_000);
    let leader = simulation.leader().expect("a leader");
    let [learner, follower] = [1, 2].map(|distance| (leader + distance) % 3);

    simulation.crash(learner);
    assert!(simulation.run_until(|simulation| {
        let stage = simulation.running(learner).and_then(|process| process.stage);
        stage == Some(Stage::Learning { has_state: true })
    }));
    (simulation, [learner, follower, leader])
}

#[test]
fn a_learner_counts_as_lost_state_and_not_as_a_silent_node() {
    for is_state_lost in [true, false] {
        let (mut simulation, [learner, follower, leader]) = with_learner();
        if is_state_lost {
            simulation.crash(leader);
        } else {
            simulation.set_isolated(leader, true);
        }
        simulation.run(10_000_000);

        let all = simulation.describe();
        assert_eq!(all.contains("check the network"), !is_state_lost, "{all}");
        for slot in [learner, follower] {
            let process = simulation.running(slot).expect("runs");
            let status = process.engine.status(process.local(simulation.world.now));
            let text = status.waiting_for().expect("no leader");
            assert_eq!(status.is_identity_over(), is_state_lost, "{text}");
            let silent = format!("no answer from slot {leader};");
            assert_eq!(text.contains(&silent), !is_state_lost, "{text}");
        }
    }
}
