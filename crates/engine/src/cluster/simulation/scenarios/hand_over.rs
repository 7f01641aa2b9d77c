//! Leaders that give their leadership away before a planned stop, or that step down.

use crate::cluster::leader::hand_over::Stage;
use crate::cluster::simulation::faults::STOP_POLL_MICROSECONDS;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::client::Client;
use crate::limits::HAND_OVER_TIME_MAX;
use ticketing_lock_core::Instant;

impl Simulation {
    pub(super) fn indeterminate_count(&self) -> u64 {
        self.clients.iter().map(|client| client.indeterminate_count).sum()
    }

    /// Stops the leader and this many other nodes at the same time. No request becomes
    /// indeterminate, and the remaining nodes serve at once.
    fn stop_leader_and(&mut self, other_count: u8) {
        self.run(4_000_000);
        let count = self.slots.len() as u8;
        let leader = self.leader().expect("a leader");
        // The leader stops last, so it does not know that the others are stopping.
        let stopping: Vec<_> =
            (0..=other_count).rev().map(|distance| (leader + distance) % count).collect();
        let before = self.indeterminate_count();
        let (began, term_before) = (self.world.now, self.term());
        for slot in stopping.iter().copied() {
            self.begin_hand_over(slot);
        }
        let is_done = |simulation: &Self| {
            let stays = simulation.leader().is_some_and(|leader| !stopping.contains(&leader));
            stays
                && stopping.iter().all(|slot| {
                    let process = simulation.slots[usize::from(*slot)].as_ref().expect("lives");
                    process.engine.is_handed_over(process.local(simulation.world.now))
                })
        };
        while !is_done(self) {
            self.run(1_000);
            assert!(self.world.now < began + 250_000, "the hand-over takes too long");
        }
        // No stopping node has led twice.
        assert!(self.term() <= term_before + stopping.len() as u64);
        // Let the last replies arrive before the processes end.
        self.run(50_000);
        let waits_there =
            |client: &&Client| client.waits_for().is_some_and(|slot| stopping.contains(&slot));
        assert_eq!(self.clients.iter().filter(waits_there).count(), 0, "a request is unanswered");
        let granted = self.granted_count();
        for slot in stopping {
            self.crash(slot);
        }
        self.run(8_000_000);
        assert_eq!(self.indeterminate_count(), before, "a request became indeterminate");
        assert!(self.granted_count() > granted, "no grants after the stop");
        self.check_records();
    }

    /// Stops all nodes at the same time. None waits for a successor that does not exist.
    fn stop_all(&mut self) {
        self.run(4_000_000);
        let (leader, term_before) = (self.leader().expect("a leader"), self.term());
        let count = self.slots.len() as u8;
        for distance in 0..count {
            self.begin_hand_over((leader + distance) % count);
        }
        self.run(STOP_POLL_MICROSECONDS);
        for process in self.slots.iter().flatten() {
            assert!(process.engine.is_handed_over(process.local(self.world.now)));
        }
        // Each node has led at most once more.
        assert!(self.term() <= term_before + u64::from(count));
    }

    /// Stops the leader and injects a fault into the node `distance` slots further during the
    /// hand-over. Returns the time until another node leads.
    fn hand_over_time(&mut self, distance: u8, fault: impl Fn(&mut Self, u8)) -> u64 {
        self.run(4_000_000);
        let leader = self.leader().expect("a leader");
        let began = self.world.now;
        let incarnation = self.begin_hand_over(leader);
        let is_on_its_way = |simulation: &mut Self| {
            let process = simulation.process(leader, incarnation).expect("lives");
            process.view().hand_over.stage() == Stage::Transferring
        };
        while !is_on_its_way(self) {
            self.run(1);
        }
        let count = self.slots.len() as u8;
        fault(self, (leader + distance) % count);
        while self.leader() == Some(leader) {
            self.run(1_000);
        }
        self.world.now - began
    }
}

#[test]
fn a_planned_stop_leaves_no_request_indeterminate() {
    for seed in 0..10 {
        Simulation::new(seed, 3).stop_leader_and(0);
    }
}

#[test]
fn leadership_is_not_left_with_a_stopping_node() {
    for seed in 0..20 {
        Simulation::new(seed, 5).stop_leader_and(1);
    }
}

#[test]
fn stopping_all_nodes_hands_leadership_over_a_bounded_number_of_times() {
    for seed in 0..10 {
        Simulation::new(seed, 3).stop_all();
    }
}

#[test]
fn leadership_moves_to_another_node_when_the_target_crashes_or_pauses() {
    for seed in 0..3 {
        for distance in 1..5 {
            let died = Simulation::new(seed, 5).hand_over_time(distance, Simulation::crash);
            assert!(died < 100_000, "seed {seed}, {distance} further: {died} µs");
            let stand_still = |simulation: &mut Simulation, slot| {
                simulation.pause_for(slot, 3_000_000);
            };
            let paused = Simulation::new(seed, 5).hand_over_time(distance, stand_still);
            assert!(paused < 900_000, "seed {seed}, {distance} further: {paused} µs");
        }
    }
}

#[test]
fn a_leader_that_steps_down_fails_no_request_and_serves_when_it_leads_again() {
    for seed in 0..6 {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(4_000_000);
        let (first, before) =
            (simulation.leader().expect("a leader"), simulation.indeterminate_count());
        let has_returned = (0..10).any(|_| {
            let leader = simulation.leader().expect("a leader");
            let incarnation = simulation.running(leader).expect("lives").incarnation;
            simulation.with(leader, incarnation, |process, now| _ = process.engine.step_down(now));
            simulation.run(250_000);
            assert!(simulation.leader().is_some_and(|next| next != leader), "seed {seed}");
            simulation.leader() == Some(first)
        });
        assert!(has_returned, "seed {seed}");
        simulation.run(3_000_000);
        assert_eq!(simulation.indeterminate_count(), before, "seed {seed}");
        simulation.heal_and_check();
        assert_eq!(simulation.leader(), Some(first));
    }
}

#[test]
fn a_leader_whose_step_down_runs_out_of_time_at_any_stage_goes_on() {
    let mut kept_count = 0;
    for (seed, microseconds_left) in (0..).zip([0, 200, 500, 1_000, 2_000, 4_000]) {
        let mut simulation = Simulation::new(seed, 3);
        simulation.run(4_000_000);
        let leader = simulation.leader().expect("a leader");
        let incarnation = simulation.running(leader).expect("lives").incarnation;
        simulation.with(leader, incarnation, |process, now| {
            let end = now.as_nanos() + microseconds_left * 1_000;
            let begun = Instant::from_nanos(end - HAND_OVER_TIME_MAX.as_nanos() as u64);
            process.view_mut().hand_over.step_down(begun);
            process.engine.propose(now);
        });
        simulation.heal_and_check();
        kept_count += u32::from(simulation.leader() == Some(leader));
    }
    assert!(kept_count > 0, "every transfer has succeeded");
}
