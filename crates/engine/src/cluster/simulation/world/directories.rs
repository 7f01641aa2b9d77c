//! State directories on simulated disks, and what goes wrong with them.

use super::event::Event;
use super::single::StateFile;
use super::{Process, Simulation};
use crate::cluster::disk::simulated::{Directory, Faults, SimulatedFiles};
use crate::cluster::disk::{Job, Sizes, Store};
use crate::cluster::simulation::timeline::tell;
use crate::peer::ids::Incarnation;

/// Time until all nodes know a leader.
pub(crate) const START_MICROSECONDS: u64 = 4_000_000;
/// More than the changes of files in any job, or at the start of a process.
pub(crate) const CHANGE_COUNT_MAX: u64 = 30;
/// More jobs than a process has left at its end, unless they fail.
const LAST_JOB_COUNT_MAX: usize = 10_000;
/// Longest fault of a disk, in microseconds.
const FAULT_MICROSECONDS_MAX: u64 = 3_000_000;

/// The disk of a slot.
pub(crate) struct Disk {
    pub(crate) files: SimulatedFiles,
    pub(crate) sizes: Sizes,
    /// A job takes at least half of this, in microseconds.
    pub(crate) latency_max: u64,
    pub(crate) hangs_until: u64,
    /// The end of the last random fault. A node notices a full disk only when a file has to grow.
    pub(crate) mended_at: u64,
    /// Only a single server uses it.
    pub(crate) state: StateFile,
}

/// The files of a process, and the job that they are busy with.
pub(crate) struct Writer {
    pub(crate) store: Store<SimulatedFiles>,
    pub(crate) job: Option<Job>,
}

impl Simulation {
    /// Gives these slots state directories. This has to come before the bootstrap.
    pub(crate) fn keep_directories(&mut self, slots: impl Iterator<Item = u8>) {
        let random = &mut self.world.random;
        let piece_bytes =
            if self.conditions.has_floods() { 1 << 18 } else { 64 << random.below(6) };
        let sizes = Sizes { log_bytes: 1 << (16 + random.below(5)), piece_bytes };
        for slot in slots {
            let latency_max = if random.one_in(8) { 20_000 } else { 100 + random.below(3_000) };
            let files = SimulatedFiles::new(Directory::default());
            self.disks[usize::from(slot)] = Some(Disk {
                files,
                sizes,
                latency_max,
                hangs_until: 0,
                mended_at: 0,
                state: StateFile::NEW,
            });
        }
        self.crash_together(self.all_slots());
    }

    /// A running cluster whose nodes have state directories.
    pub(crate) fn with_directories(seed: u64, slot_count: u8) -> Self {
        let mut simulation = Self::new(seed, slot_count);
        simulation.keep_directories(0..slot_count);
        simulation.run(START_MICROSECONDS / 4);
        assert!(simulation.granted_count() > 0);
        simulation
    }

    /// The same with three nodes and log files of this size. It has to be set before the files are
    /// made: a start takes files of another size for damaged ones.
    pub(crate) fn with_log_size(seed: u64, log_bytes: u64) -> Self {
        let mut simulation = Self::new(seed, 3);
        simulation.keep_directories(0..3);
        (0..3).for_each(|slot| simulation.disk(slot).sizes.log_bytes = log_bytes);
        simulation.crash_together(0..3);
        simulation.run(START_MICROSECONDS / 4);
        simulation
    }

    /// A running cluster with the smallest log files, whose clients ask for nothing. So every write
    /// belongs to the scenario.
    pub(crate) fn idle_with_directories(seed: u64, slot_count: u8) -> Self {
        let mut simulation = Self::new(seed, slot_count);
        simulation.is_closing = true;
        simulation.keep_small_directories();
        simulation.run(START_MICROSECONDS / 8);
        simulation.serves_within(START_MICROSECONDS);
        simulation
    }

    /// Gives all slots log files that change after 16 records, and snapshots of few pieces.
    pub(crate) fn keep_small_directories(&mut self) {
        self.keep_directories(self.all_slots());
        for slot in self.all_slots() {
            self.disk(slot).sizes = Sizes { log_bytes: 1 << 16, piece_bytes: 1 << 10 };
        }
        self.crash_together(self.all_slots());
    }

    pub(crate) fn disk(&mut self, slot: u8) -> &mut Disk {
        self.disks[usize::from(slot)].as_mut().expect("the slot has a directory")
    }

    /// Whether a restart of the slot finds a member.
    pub(crate) fn has_log(&self, slot: u8) -> bool {
        self.disks[usize::from(slot)].as_ref().is_some_and(|disk| disk.files.has_member())
    }

    /// Gives the slot an empty directory, and returns the one that it had.
    pub(crate) fn lose_directory(&mut self, slot: u8) -> SimulatedFiles {
        tell!(self, Fault, "slot {slot} loses its state directory");
        let is_early = self.logs().next().is_none();
        self.has_lost_early |= is_early;
        self.disk(slot).files.put(Directory::default())
    }

    pub(crate) fn copy_directory(&mut self, slot: u8) -> Directory {
        self.disk(slot).files.directory().clone()
    }

    /// Gives the slot's disk its next job, if it has none.
    pub(crate) fn start_job(&mut self, slot: u8) {
        let at = usize::from(slot);
        let (Some(process), Some(disk)) = (&mut self.slots[at], &self.disks[at]) else { return };
        let Some(job) = process.engine.take_job(process.local(self.world.now)) else { return };
        process.writer.as_mut().expect("has opened its directory").job = Some(job);
        let latency = disk.latency_max - self.world.random.below(disk.latency_max / 2);
        let done_at = disk.hangs_until.max(self.world.now + latency);
        self.world.at(done_at, Event::Written { slot, incarnation: process.incarnation });
        self.trace.add((slot, disk.files.trace()));
        self.job_count += 1;
    }

    pub(crate) fn finish_job(&mut self, slot: u8, incarnation: Incarnation) {
        self.with(slot, incarnation, |process, now| {
            let writer = process.writer.as_mut().expect("has opened its directory");
            let job = writer.job.take().expect("was started");
            let result = writer.store.run(&job).map_err(|error| error.to_string());
            process.engine.finish_job(job, result, now);
        });
    }

    /// Ends a process at any point of the job that its disk has.
    pub(crate) fn interrupt_job(&mut self, slot: u8, process: &mut Process) {
        let Some(Writer { mut store, job: Some(job) }) = process.writer.take() else { return };
        let count_max = if self.world.random.one_in(2) { 3 } else { CHANGE_COUNT_MAX };
        let fuse = self.world.random.below(count_max) as u32;
        self.disk(slot).files.faults().fuse = Some(fuse);
        let _ = store.run(&job);
        self.disk(slot).files.faults().fuse = None;
    }

    /// Lets a process that ends by itself write what it has left.
    pub(crate) fn close_directory(&mut self, slot: u8) {
        let Some(process) = &mut self.slots[usize::from(slot)] else { return };
        let now = process.local(self.world.now);
        let Some(Writer { store, job }) = &mut process.writer else { return };
        for _ in 0..LAST_JOB_COUNT_MAX {
            if let Some(job) = job.take().or_else(|| process.engine.take_job(now)) {
                let result = store.run(&job).map_err(|error| error.to_string());
                process.engine.finish_job(job, result, now);
            }
            if process.engine.close_directory(now) {
                return self.leave_log();
            }
        }
    }

    /// The machines of these slots lose what their disks have not synced, and start again.
    pub(crate) fn cut_power(&mut self, slots: impl IntoIterator<Item = u8>) {
        let running: Vec<_> = slots.into_iter().filter(|slot| self.end(*slot)).collect();
        for slot in running {
            self.drop_cache(slot);
            self.start(slot);
        }
    }

    /// Keeps none, all or any of the unsynced changes.
    pub(crate) fn drop_cache(&mut self, slot: u8) {
        let Some(disk) = &self.disks[usize::from(slot)] else { return };
        let random = &mut self.world.random;
        let share = random.below(5);
        tell!(
            self,
            Fault,
            "slot {slot} loses power, and {} % of its unsynced writes",
            100 - 25 * share
        );
        disk.files.cut_power(|| random.below(4) < share);
    }

    /// Lets the slot's disk hang, fail or fill up for a while, or empties its directory.
    pub(crate) fn disk_fault(&mut self, slot: u8) {
        if self.disks[usize::from(slot)].is_none() {
            return;
        }
        let time = self.world.random.below(FAULT_MICROSECONDS_MAX);
        match self.world.random.below(4) {
            0 => {
                let until = self.world.now + time;
                if let Some(timeline) = &self.timeline {
                    timeline.add_fault(
                        self.world.now,
                        until,
                        &format!("the disk of slot {slot} hangs"),
                    );
                }
                self.disk(slot).hangs_until = until;
            }
            1 => {
                tell!(self, Fault, "the disk of slot {slot} fails to sync");
                self.disk(slot).files.faults().do_syncs_fail = true;
            }
            2 => {
                tell!(self, Fault, "the disk of slot {slot} is full");
                self.disk(slot).files.faults().is_full = true;
            }
            _ if self.may_crash(slot) => drop(self.lose_directory(slot)),
            _ => {}
        }
        self.disk(slot).mended_at = self.world.now + time;
        self.world.after(time, Event::Mend { slot });
    }

    pub(crate) fn mend_disk(&mut self, slot: u8) {
        if let Some(disk) = &self.disks[usize::from(slot)] {
            let Faults { do_syncs_fail, is_full, .. } = std::mem::take(&mut *disk.files.faults());
            if do_syncs_fail || is_full {
                tell!(self, Healed, "the disk of slot {slot} works again");
            }
        }
    }
}
