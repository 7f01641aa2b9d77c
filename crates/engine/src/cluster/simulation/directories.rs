//! State directories, which remember the last life of the cluster.

use super::client::Client;
use super::event::Event;
use super::world::Simulation;
use crate::peer::message::{LeaseRecord, LifeRecord};

/// Longest time that a disk takes, in microseconds.
const DISK_MICROSECONDS_MAX: u64 = 20_000;

impl Simulation {
    /// Records what the slot's process wants to have in its directory: a new membership at once,
    /// its leases after a while.
    pub(super) fn record_life(&mut self, slot: u8) {
        self.check_directories();
        let (Some(process), Some(directories)) =
            (&mut self.slots[usize::from(slot)], &mut self.directories)
        else {
            return;
        };
        let now = process.local(self.world.now);
        if let Some(token_floor) = process.engine.take_promised_floor() {
            directories[usize::from(slot)] =
                Some(LifeRecord { token_floor, ..LifeRecord::default() });
            self.only_promised.insert(slot);
        }
        if let Some(floor) = process.engine.take_floor_to_record(now) {
            self.only_promised.remove(&slot);
            let locks = &process.engine.locks;
            let of_life = *self.token_floors.entry(locks.group).or_insert(floor);
            assert!(floor >= of_life, "slot {slot} records a token floor below that of its life");
            let record = directories[usize::from(slot)].get_or_insert_default();
            record.token_floor = record.token_floor.max(floor);
            record.leases = process.leases;
        }
        let leases = process.engine.locks.leases_to_record().filter(|_| !process.is_recording);
        if let Some(leases) = leases {
            process.is_recording = true;
            let incarnation = process.incarnation;
            let delay = self.world.random.below(DISK_MICROSECONDS_MAX);
            self.world.after(delay, Event::Recorded { slot, incarnation, leases });
        }
    }

    /// Checks that no majority of the directories would let the next life begin while a client
    /// still relies on its lock.
    fn check_directories(&self) {
        let Some(directories) = &self.directories else { return };
        let until = self.clients.iter().filter_map(Client::holding).map(|held| held.until).max();
        let Some(until) = until else { return };
        let left = until.saturating_sub(self.world.now);
        let too_short = directories.iter().flatten().map(|record| record.leases).filter(|leases| {
            leases.joined != 0 && u64::from(leases.seconds_max) * 1_000_000 < left
        });
        for one in too_short.clone() {
            let count = too_short.clone().filter(|other| other.joined == one.joined).count();
            assert!(count <= directories.len() / 2, "a lease has {left} µs left: {directories:?}");
        }
    }

    /// Whether a majority of the directories remembers the cluster.
    pub(super) fn may_begin_again(&self) -> bool {
        self.directories.iter().flatten().flatten().count() > self.slots.len() / 2
    }

    /// May lose the directory of a node that crashes, if a majority of them is left.
    pub(super) fn endanger_directory(&mut self, slot: u8) {
        let Some(directories) = &mut self.directories else { return };
        let has_spare = directories.iter().flatten().count() > directories.len() / 2 + 1;
        if has_spare && self.world.random.one_in(4) {
            directories[usize::from(slot)] = None;
        }
    }

    pub(super) fn leases_recorded(&mut self, slot: u8, incarnation: u64, leases: LeaseRecord) {
        let Some(process) = self.process(slot, incarnation) else { return };
        process.is_recording = false;
        process.leases = leases;
        let directories = self.directories.as_mut().expect("there are some");
        if let Some(record) = &mut directories[usize::from(slot)] {
            record.leases = leases;
        }
        self.with(slot, incarnation, |process, _| process.engine.leases_recorded(leases));
    }
}
