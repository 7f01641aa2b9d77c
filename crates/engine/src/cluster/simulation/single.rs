//! A durable single server under all faults of its machine and its disk.

use super::world::Simulation;
use super::world::caller::{Caller, KEY, release};
use super::world::client::Client;
use super::world::event::Event;
use super::{FAULTY_MICROSECONDS, run_seeds};
use crate::cluster::disk::Side;
use crate::requests::tests::acquire;
use ticketing_wire_codec::{ErrorCode, Reply};

impl Simulation {
    pub(crate) fn fault_alone(&mut self) {
        let pause = self.world.random.below(1_200_000);
        self.world.after(pause, Event::Fault);
        if self.slots[0].is_none() {
            return;
        }
        self.strain();
        // With wrong clocks, tokens may fall if files are lost. And the simulated wait for a lost
        // log, unlike the real one, covers only the usual leases.
        let may_lose = self.conditions.has_exact_clocks && self.clients[0].stretch == 1;
        match self.world.random.below(12) {
            0 => self.pause(0),
            1 | 2 => self.crash(0),
            3 | 4 => self.cut_power([0]),
            5 => self.crash_and_stay_down(0),
            6 | 7 => self.stop(0),
            8 if may_lose && self.has_log(0) => self.copy_incompletely(0),
            9 if may_lose => drop(self.lose_directory(0)),
            _ => self.disk_fault(0),
        }
    }

    /// A server that serves, and whose clients ask for nothing.
    pub(crate) fn idle_single(seed: u64) -> Self {
        let mut simulation = Self::single(seed);
        simulation.is_closing = true;
        simulation.serves_within(1_000_000);
        simulation
    }
}

fn run(seed: u64) {
    let mut simulation = Simulation::new(seed, 1);
    simulation.choose_conditions_alone();
    if !seed.is_multiple_of(3) {
        simulation.clients.iter_mut().for_each(Client::make_long_holds);
    }
    simulation.keep_directories(0..1);
    simulation.print_timeline();

    if seed % 11 == 3 {
        simulation.run_with_freezes();
    } else {
        simulation.run_with_faults(seed * 7_919 % 700_000, FAULTY_MICROSECONDS);
    }
    simulation.heal_and_check();
    simulation.print_trace();
}

#[test]
fn it_says_that_it_does_not_serve_until_its_first_entry_is_synced() {
    let is_pending = |simulation: &Simulation| {
        let process = simulation.slots[0].as_ref().expect("it runs");
        process.engine.status(process.local(simulation.world.now)).is_first_entry_pending
    };
    let mut simulation = Simulation::single(1);
    simulation.start(0);
    assert!(is_pending(&simulation));
    assert!(!is_pending(&Simulation::idle_single(1)));
}

#[test]
fn seeds_keep_every_invariant() {
    run_seeds(run);
}

#[test]
fn while_its_disk_hangs_it_refuses_new_requests_and_answers_the_admitted_ones_later() {
    let mut simulation = Simulation::idle_single(1);
    simulation.disk(0).hangs_until = simulation.world.now + 3_000_000;
    let mut admitted = Caller::send(&mut simulation, &acquire(1, 0, 9, KEY));
    simulation.run(1_300_000);
    let refused = simulation.reply_to(&acquire(1, 0, 9, "other"));
    assert!(matches!(refused, Reply::Refused { code: ErrorCode::NotActive, .. }), "{refused:?}");
    assert_eq!(admitted.read(&mut simulation), []);
    simulation.run(2_000_000);
    let [Reply::Granted { token, .. }] = *admitted.read(&mut simulation) else { panic!("a grant") };
    simulation.confirm(&release(1, token));
}

#[test]
fn a_stop_before_its_first_entry_leaves_the_last_grant_in_the_log() {
    let mut simulation = Simulation::idle_single(2);
    let token = simulation.try_key().expect("it is free");
    // No record says yet that the grant is committed.
    simulation.crash(0);
    simulation.disk(0).files.faults().do_syncs_fail = true;
    simulation.begin_hand_over(0);
    simulation.stop_at_once(0);
    simulation.mend_disk(0);
    simulation.start(0);
    simulation.serves_within(1_000_000);
    assert_eq!(simulation.try_key(), None);
    simulation.confirm(&release(1, token));
}

#[test]
fn after_the_loss_of_its_log_it_waits_for_the_leases_even_over_stops_and_crashes() {
    let mut simulation = Simulation::idle_single(3);
    let token = simulation.try_key().expect("it is free");
    simulation.end(0);
    simulation.disk(0).files.directory().cut_log(Side::First, |size| size - 1);
    simulation.start(0);
    let began = simulation.world.now;
    for is_graceful in [true, false] {
        simulation.run(1_200_000);
        if is_graceful {
            simulation.begin_hand_over(0);
            simulation.stop_at_once(0);
        }
        simulation.end(0);
        simulation.start(0);
    }
    let next = loop {
        simulation.run(100_000);
        match simulation.reply_to(&acquire(1, 0, 9, KEY)) {
            Reply::Granted { token, .. } => break token,
            other => assert!(matches!(other, Reply::Refused { .. }), "{other:?}"),
        }
    };
    assert!(next > token);
    assert!((3_000_000..6_000_000).contains(&(simulation.world.now - began)));
}
