//! Clusters that have lost most state directories, and begin again with an operator's permits.

use crate::cluster::disk::permit;
use crate::cluster::membership::waiting::WaitReason;
use crate::cluster::node::Exit;
use crate::cluster::simulation::timeline::tell;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::marks::reached::{Mark, assert_reached};
use std::ops::Range;
use ticketing_test_models::network::LinkState;

/// The longest possible lease with its margin, on the fastest and the slowest clock.
const LONGEST_WAIT: Range<u64> = 250_000_000..320_000_000;
/// More than the validity of a permit and the error of any clock.
const EXPIRED_MILLISECONDS: u64 = 5_000_000;

impl Simulation {
    /// Stops these nodes, runs `cluster begin-again` as if so long ago, and starts them.
    pub(crate) fn permit(&mut self, slots: Range<u8>, age_milliseconds: u64) {
        slots.clone().for_each(|slot| self.stop_at_once(slot));
        for slot in slots {
            tell!(self, Operator, "runs `cluster begin-again` on slot {slot}");
            let unix_milliseconds = self.unix_milliseconds() - age_milliseconds;
            permit(&mut self.disk(slot).files, slot, unix_milliseconds).expect("its own");
            self.start(slot);
        }
    }

    /// Checks that the cluster grants again, after the longest lease. The records fail the test if
    /// a token falls or a key has two holders.
    pub(crate) fn begins_again(&mut self) {
        tell!(self, Run, "the new epoch must wait for the longest lease, and then grant locks");
        self.stable_since = u64::MAX;
        self.run(START_MICROSECONDS / 4);
        let (began, before) = (self.world.now, self.granted_count());
        while self.granted_count() == before {
            self.try_now_and_then(1_000_000);
            assert!(self.world.now < began + LONGEST_WAIT.end, "{}", self.describe());
        }
        assert!(self.world.now > began + LONGEST_WAIT.start, "granted too early");
        self.heal_and_check();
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

    fn never_begins(&mut self, slot: u8, reason: &WaitReason) {
        self.run(START_MICROSECONDS);
        let epoch_count = self.groups.len();
        self.try_now_and_then(10 * START_MICROSECONDS);
        assert_eq!((self.leader(), self.groups.len()), (None, epoch_count));
        let process = self.slots[usize::from(slot)].as_ref().expect("lives");
        assert_eq!(
            &process.engine.status(process.local(self.world.now)).waiting.expect("no member"),
            reason
        );
    }

    /// A cluster whose first two slots have lost their directories, after the window.
    pub(super) fn without_majority(seed: u64) -> Self {
        let mut simulation = Self::with_directories(seed, 3);
        simulation.window = 0;
        (0..2).for_each(|slot| drop(simulation.lose_directory(slot)));
        simulation.crash_together(0..3);
        simulation
    }
}

#[test]
fn a_majority_of_empty_directories_never_serves() {
    let mut simulation = Simulation::without_majority(1);
    let over = crate::cluster::membership::outlook::Outlook::Over { lost: vec![0, 1] };
    simulation.never_begins(0, &WaitReason::NoLeader(over));
    simulation.permit(2..3, 0);
    simulation.never_begins(0, &WaitReason::TooFewDirectories { lost: vec![0, 1] });
}

#[test]
fn an_expired_permit_does_nothing() {
    let mut simulation = Simulation::without_majority(2);
    simulation.permit(0..3, EXPIRED_MILLISECONDS);
    simulation.never_begins(0, &WaitReason::WasMember);
}

#[test]
fn no_member_gives_up_its_log_by_itself() {
    let mut simulation = Simulation::without_majority(3);
    simulation.permit(0..2, 0);
    let epoch_count = simulation.groups.len();
    simulation.try_now_and_then(10 * START_MICROSECONDS);
    assert!(simulation.has_log(2));
    assert_eq!((simulation.leader(), simulation.groups.len()), (None, epoch_count));
}

/// Neither a change of the leader nor a power cut shortens the wait, and the permits are used up.
#[test]
fn permits_begin_an_epoch_that_waits_for_the_old_leases() {
    let mut simulation = Simulation::without_majority(4);
    simulation.permit(0..3, 0);
    assert!(simulation.run_until(|simulation| simulation.leader().is_some()));
    // The first leader does not learn that its first entry was recorded.
    let first = simulation.leader().expect("a leader");
    for peer in (0..3).filter(|peer| *peer != first) {
        simulation.world.set_link(peer, first, LinkState::Silent);
    }
    assert!(simulation.run_until(|it| it.leader().is_some_and(|leader| leader != first)));
    simulation.set_isolated(first, false);
    simulation.run(START_MICROSECONDS / 2);
    simulation.cut_power(0..3);
    let epoch_count = simulation.groups.len();
    simulation.begins_again();
    assert_eq!(simulation.groups.len(), epoch_count);
}

#[test]
fn no_node_is_ready_between_a_forced_recovery_and_its_first_entry() {
    let mut simulation = Simulation::without_majority(4);
    simulation.permit(0..3, 0);

    let has_wait_begun = simulation.run_until(|simulation| {
        let mut processes = simulation.slots.iter().flatten();
        for process in processes.clone() {
            let status = process.engine.status(process.local(simulation.world.now));
            assert!(status.waiting_for().is_some(), "slot {} is ready", status.slot);
        }
        processes.all(|process| process.view().replica.has_old_leases())
    });
    assert!(has_wait_begun);
}

#[test]
fn an_interrupted_round_of_a_further_epoch_is_repeated() {
    for job_count in 1..12 {
        let mut simulation = Simulation::without_majority(job_count);
        simulation.permit(0..3, 0);
        let end = simulation.job_count + job_count;
        while simulation.job_count < end {
            simulation.run(10);
        }
        simulation.cut_power(0..3);
        simulation.serves_within(START_MICROSECONDS);
        let leader = simulation.running(simulation.leader().expect("a leader")).expect("runs");
        assert!(leader.view().replica.has_old_leases());
    }
}

#[test]
fn an_identity_that_has_missed_its_window_begins_with_permits() {
    let mut simulation = Simulation::with_window(5, 3, 0);
    simulation.keep_directories(0..3);
    simulation.never_begins(1, &WaitReason::CannotBootstrap);
    simulation.permit(0..3, 0);
    simulation.serves_within(START_MICROSECONDS);
}

/// They are a majority, and could elect a leader.
#[test]
fn lost_directories_that_return_do_not_evict_the_new_epoch() {
    let mut simulation = Simulation::with_directories(6, 3);
    simulation.is_closing = true;
    (0..3).for_each(|slot| simulation.stop_at_once(slot));
    let old = [0, 1].map(|slot| simulation.copy_directory(slot));
    simulation.permit(0..3, 0);
    simulation.run(START_MICROSECONDS);
    for (slot, old) in (0..).zip(old) {
        simulation.restart_with(slot, old);
    }
    simulation.run(2 * START_MICROSECONDS);
    assert!(simulation.has_log(2) && !simulation.has_log(0) && !simulation.has_log(1));
    assert_eq!((simulation.leader(), simulation.generation(2)), (None, Some(1)));
    simulation.exits.sort_by_key(|(slot, _)| *slot);
    assert_eq!(simulation.exits, [(0, Exit::Superseded(2)), (1, Exit::Superseded(2))]);
    assert_reached(Mark::SupersededMemberExits);
}

#[test]
fn tokens_of_a_further_epoch_are_higher_although_the_clocks_were_set_back() {
    let mut simulation = Simulation::with_directories(7, 3);
    let newest = simulation.records.newest_token();
    simulation.conditions.clock_lag_milliseconds = 1 << 30;
    simulation.lose_directory(0);
    simulation.crash(0);
    simulation.permit(1..3, 0);
    simulation.serves_within(START_MICROSECONDS);
    let leader = simulation.running(simulation.leader().expect("a leader")).expect("runs");
    assert!(leader.view().replica.table().token_last() > newest + (1 << 46));
}
