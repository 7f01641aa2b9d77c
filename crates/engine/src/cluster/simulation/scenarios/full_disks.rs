//! Disks on which no file can grow.

use super::stops::SERVING_MICROSECONDS_MAX;
use crate::cluster::disk::Sizes;
use crate::cluster::node::view::enqueue;
use crate::cluster::simulation::world::Simulation;
use crate::cluster::simulation::world::directories::START_MICROSECONDS;
use ticketing_lock_core::Command;
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;

impl Simulation {
    /// Has the leader record an entry of about this size, which changes no lock.
    fn record_padding(&mut self, size_bytes: usize) {
        let leader = self.leader().expect("a leader");
        let process = self.slots[usize::from(leader)].as_mut().expect("leads");
        for _ in 0..size_bytes.div_ceil(KEY_SIZE_BYTES_MAX) {
            let command = Command::Expire { token: 1, key: &[b'-'; KEY_SIZE_BYTES_MAX] };
            enqueue(&mut process.engine.locks, command);
        }
        self.run(50_000);
    }

    fn disk_fault_of(&self, slot: u8) -> Option<String> {
        let process = self.running(slot).expect("runs");
        process.engine.status(process.local(self.world.now)).disk_fault
    }

    fn has_caught_up(&self, slot: u8) -> bool {
        let leader = self.leader().expect("a leader");
        self.log_of(slot).applied() == self.log_of(leader).applied()
            && self.disk_fault_of(slot).is_none()
    }
}

/// A log file has space for 80 KiB, and each record takes at least 4.
#[test]
fn a_follower_catches_up_although_what_it_has_missed_does_not_fit_into_its_log_file() {
    for record_count in 0..16 {
        let mut simulation = Simulation::idle_with_directories(1, 3);
        (0..record_count).for_each(|_| simulation.record_padding(1));
        let slot = simulation.a_follower();
        simulation.end(slot);
        simulation.record_padding(60 << 10);
        simulation.disk(slot).files.faults().is_full = true;
        simulation.start(slot);
        simulation.run(SERVING_MICROSECONDS_MAX / 2);
        assert!(simulation.has_caught_up(slot), "after {record_count} records");
        let last = simulation.log_of(slot).status().last;
        simulation.cut_power([slot]);
        assert_eq!(simulation.log_of(slot).status().last, last);
    }
}

/// Each start writes a record, and no process lives long enough for a snapshot.
#[test]
fn any_number_of_restarts_fits_into_full_disks() {
    let mut simulation = Simulation::idle_with_directories(2, 3);
    simulation.try_key().expect("is free");
    (0..3).for_each(|slot| simulation.disk(slot).files.faults().is_full = true);
    (0..30).for_each(|_| simulation.cut_power(0..3));
    simulation.serves_within(SERVING_MICROSECONDS_MAX);
    assert_eq!(simulation.try_key(), None);
    assert_eq!([0, 1, 2].map(|slot| simulation.generation(slot)), [Some(1); 3]);
}

#[test]
fn a_record_that_fits_into_no_file_is_a_fault_until_there_is_space() {
    let mut simulation = Simulation::idle_with_directories(3, 3);
    let leader = simulation.leader().expect("a leader");
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    followers.into_iter().for_each(|slot| simulation.disk(slot).files.faults().is_full = true);
    simulation.record_padding(100 << 10);
    let job_count = simulation.job_count;
    simulation.run(3 * START_MICROSECONDS / 2);
    assert!(followers.iter().all(|slot| simulation.disk_fault_of(*slot).is_some()));
    assert_eq!(simulation.leader(), None, "its clients have to get an answer");
    assert!(simulation.job_count < job_count + 50, "the disks get no pause");
    followers.into_iter().for_each(|slot| simulation.mend_disk(slot));
    simulation.run(START_MICROSECONDS);
    assert!((0..3).all(|slot| simulation.has_caught_up(slot)));
}

#[test]
fn a_new_cluster_names_the_space_that_it_lacks_and_serves_when_it_has_it() {
    let mut simulation = Simulation::new(4, 3);
    simulation.keep_directories(0..3);
    for slot in 0..3 {
        simulation.disk(slot).sizes = Sizes { log_bytes: 1 << 20, piece_bytes: 1 << 10 };
        simulation.disk(slot).files.faults().volume_bytes = Some(2 << 20);
    }
    let is_over = |it: &mut Simulation| {
        let mut processes = it.slots.iter().flatten();
        processes.any(|own| own.engine.status(own.local(it.world.now)).is_identity_over())
    };
    let is_never_over = |it: &mut Simulation| {
        (0..200).all(|_| {
            it.run(START_MICROSECONDS / 200);
            !is_over(it)
        })
    };
    for slot in 0..2 {
        // Neither do restarts end the identity, nor does the end of its window.
        simulation.crash_together(slot..3);
        assert!(is_never_over(&mut simulation), "slot {slot}");
        simulation.window = 0;
        let own = simulation.running(slot).expect("runs");
        let status = own.engine.status(own.local(simulation.world.now));
        let reason = status.waiting_for().expect("not ready");
        assert!(reason.ends_with("need at least 3 MiB"), "{reason}");
        simulation.disk(slot).files.faults().volume_bytes = Some(3 << 20);
        assert!(is_never_over(&mut simulation), "slot {slot}");
    }
    simulation.serves_within(SERVING_MICROSECONDS_MAX);
    simulation.disk(2).files.faults().volume_bytes = Some(3 << 20);
    simulation.all_become_voters();
}
