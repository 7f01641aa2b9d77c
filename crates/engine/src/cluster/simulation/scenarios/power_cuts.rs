//! All nodes lose their power at once, at every write of their disks.

use super::stops::SERVING_MICROSECONDS_MAX;
use super::withdrawals::acquire;
use crate::cluster::disk::simulated::Directory;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::caller::{KEY, release};
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use crate::requests::{Counters, Turn, tests};
use ticketing_wire_codec::{Reply, ReplyRules, Step, decode_reply};

impl Simulation {
    /// Runs until the disks have been given so many further jobs.
    pub(crate) fn run_jobs(&mut self, count: u64) {
        let end = self.job_count + count;
        while self.job_count < end {
            self.run(10);
        }
    }

    /// The same, but stops early at the end of what is to be interrupted. Returns whether it did.
    pub(crate) fn ends_within_jobs(
        &mut self,
        count: u64,
        mut has_ended: impl FnMut(&mut Self) -> bool,
    ) -> bool {
        let end = self.job_count + count;
        assert!(self.run_until(|it| it.job_count >= end || has_ended(it)), "{}", self.describe());
        has_ended(self)
    }

    pub(crate) fn goes_on_after_a_power_cut(&mut self) {
        self.cut_power(self.all_slots());
        self.serves_within(SERVING_MICROSECONDS_MAX);
        self.run(START_MICROSECONDS / 10);
        self.check_records();
    }

    pub(crate) fn all_become_voters(&mut self) {
        let are_voters = |it: &mut Self| it.all_slots().all(|slot| it.is_active_voter(slot));
        assert!(self.run_until(are_voters), "{}", self.describe());
    }
}

#[test]
fn an_interrupted_first_start_finishes_by_itself() {
    for job_count in 1..30 {
        let mut simulation = Simulation::new(job_count, 3);
        simulation.keep_directories(0..3);
        simulation.run_jobs(job_count);
        simulation.goes_on_after_a_power_cut();
        simulation.all_become_voters();
    }
}

#[test]
fn a_first_start_finishes_when_a_majority_is_restarted_in_its_middle() {
    for (seed, job_count) in (0..12).zip((1..7).cycle()) {
        let mut simulation = Simulation::new(seed, 3);
        simulation.keep_directories(0..3);
        simulation.run_jobs(job_count);
        simulation.cut_power([0, 1 + u8::from(seed >= 6)]);
        simulation.serves_within(SERVING_MICROSECONDS_MAX);
        simulation.all_become_voters();
    }
}

#[test]
fn a_first_start_that_was_promised_in_time_finishes_after_the_window() {
    let mut simulation = Simulation::new(1, 3);
    simulation.keep_directories(0..3);
    simulation.disk(0).latency_max = 20_000;
    while simulation.logs().count() == 0 {
        simulation.run(1);
    }
    simulation.window = 0;
    simulation.goes_on_after_a_power_cut();
}

/// The smallest log files change after 16 records.
#[test]
fn a_power_cut_at_any_write_loses_nothing() {
    for slot_count in [3, 5] {
        let mut simulation = Simulation::new(7, slot_count);
        simulation.keep_directories(0..slot_count);
        for slot in 0..slot_count {
            simulation.disk(slot).sizes.log_bytes = 1 << 16;
        }
        for job_count in 1..100 {
            simulation.cut_power(0..slot_count);
            simulation.serves_within(SERVING_MICROSECONDS_MAX);
            simulation.run_jobs(job_count);
        }
        simulation.heal_and_check();
    }
}

/// A killed process leaves its last write in the page cache, where the next one finds it.
#[test]
fn a_power_cut_soon_after_a_kill_loses_nothing() {
    let mut simulation = Simulation::with_log_size(8, 1 << 16);
    for job_count in 0..24 {
        let token = simulation.try_key().expect("is free");
        simulation.run_jobs(1 + job_count % 5);
        simulation.crash_together(0..3);
        simulation.run_jobs(job_count / 2);
        simulation.cut_power(0..3);
        simulation.serves_within(SERVING_MICROSECONDS_MAX);
        simulation.confirm(&release(1, token));
    }
    simulation.check_records();
}

#[test]
fn a_majority_goes_on_if_the_other_machines_never_return() {
    for seed in 0..12 {
        let slot_count = if seed % 2 == 0 { 3 } else { 5 };
        let mut simulation = Simulation::with_directories(seed, slot_count);
        let first = (simulation.leader().expect("a leader") + seed as u8 / 2) % slot_count;
        for distance in 0..slot_count / 2 {
            simulation.end((first + distance) % slot_count);
        }
        simulation.goes_on_after_a_power_cut();
    }
}

#[test]
fn a_power_cut_at_any_write_of_a_replacement_loses_nothing() {
    for job_count in 1..30 {
        let mut simulation = Simulation::with_directories(job_count, 3);
        simulation.is_closing = true;
        let slot = simulation.a_follower();
        simulation.restart_with(slot, Directory::default());
        let is_asked =
            |it: &mut Simulation| it.logs().any(|log| log.membership().learners.len() == 1);
        assert!(simulation.run_until(is_asked));
        simulation.run_jobs(job_count.min(24));
        simulation.goes_on_after_a_power_cut();
        simulation.all_become_voters();
    }
}

/// In the joint membership, the two that are left would be no majority of the old voters.
#[test]
fn an_idle_cluster_does_not_forget_the_end_of_a_replacement() {
    for dead in 0..2 {
        let mut simulation = Simulation::with_directories(5, 3);
        simulation.finish_clients();
        simulation.restart_with(2, Directory::default());
        let is_whole = |it: &mut Simulation| {
            let status =
                |slot| it.running(slot).map(|own| own.engine.status(own.local(it.world.now)));
            it.generation(2) == Some(2)
                && (0..3)
                    .filter_map(status)
                    .all(|it| it.waiting_for().is_none() && it.is_cluster_whole())
                && it.logs().all(|log| log.membership().generations[2] == 2)
        };
        assert!(simulation.run_until(is_whole));
        simulation.end(dead);
        simulation.goes_on_after_a_power_cut();
    }
}

#[test]
fn a_lease_ends_in_a_crash_loop_and_not_early() {
    const LEASE_SECONDS: u8 = 60;
    for log_bytes in [1 << 16, 1 << 24] {
        let mut simulation = Simulation::with_log_size(6, log_bytes);
        let is_granted = |simulation: &mut Simulation| {
            simulation.serves_within(SERVING_MICROSECONDS_MAX);
            let leader = simulation.leader().expect("a leader");
            let session = simulation.connect_to(leader);
            assert_eq!(simulation.turn_of(leader, session, &acquire()).0, Turn::Serve);
            simulation.run(200_000);
            let replies = simulation.turn_of(leader, session, &[]).1;
            let rules = ReplyRules::Cluster { voter_count: 3 };
            let reply = decode_reply(&replies, rules).expect("valid");
            matches!(reply, Step::Complete { value: Reply::Granted { .. }, .. })
        };
        let began = simulation.world.now;
        assert!(is_granted(&mut simulation));
        loop {
            simulation.run(START_MICROSECONDS);
            simulation.cut_power(0..3);
            let seconds = (simulation.world.now - began) / 1_000_000;
            assert!(seconds < 2 * u64::from(LEASE_SECONDS), "the lease does not end");
            if is_granted(&mut simulation) {
                assert!(simulation.world.now - began >= u64::from(LEASE_SECONDS) * 1_000_000);
                break;
            }
        }
        let directory = simulation.copy_directory(0);
        assert!(directory.size_bytes() < 3 * log_bytes as usize + (3 << 20), "the files grow");
    }
}

/// No request writes a record, so only empty ones tell a later process how long this one ran.
#[test]
fn a_lease_ends_in_a_crash_loop_of_an_idle_cluster_and_not_early() {
    for life_microseconds in [1_500_000, 4_000_000] {
        let mut simulation = Simulation::idle_with_directories(6, 3);
        let began = simulation.world.now;
        let reply = simulation.reply_to(&tests::acquire(1, 0, 10, KEY));
        assert!(matches!(reply, Reply::Granted { .. }), "{reply:?}");
        let mut crash_at = began + life_microseconds;
        while simulation.leading_table().grant_count() > 0 {
            assert!(simulation.world.now < began + 30_000_000, "the lease does not end");
            simulation.run(10_000);
            if simulation.world.now >= crash_at {
                crash_at += life_microseconds;
                simulation.cut_power(0..3);
                simulation.serves_within(SERVING_MICROSECONDS_MAX);
            }
        }
        assert!(simulation.world.now >= began + 10_000_000, "the lease has ended early");
    }
}

#[test]
fn a_start_counts_and_reports_nothing_again() {
    let mut simulation = Simulation::with_log_size(6, 1 << 24);
    simulation.run(START_MICROSECONDS);
    simulation.crash(0);
    let replica = &mut simulation.slots[0].as_mut().expect("runs").member_mut().replica;
    assert_eq!(replica.followed(), Counters::default());
    assert!(replica.take_checksums().is_empty() && replica.take_named_sessions().is_empty());
}

#[test]
fn a_node_without_a_directory_takes_part_in_a_durable_cluster() {
    for seed in 0..3 {
        let mut simulation = Simulation::new(seed, 3);
        simulation.keep_directories((0..3).filter(|slot| *slot != seed as u8));
        simulation.run(START_MICROSECONDS / 4);
        simulation.goes_on_after_a_power_cut();
        simulation.heal_and_check();
    }
}
