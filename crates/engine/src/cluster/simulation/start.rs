//! Starting processes.

use super::event::Event;
use super::stops::resumed;
use super::world::{Process, Simulation};
use crate::cluster::membership::bootstrap::BootstrapSettings;
use crate::cluster::node::replicated::{NodeSettings, Replicated};
use crate::requests::Engine;
use std::collections::BTreeMap;
use ticketing_lock_core::{Instant, TableLimits};

const UNIX_MILLISECONDS: u64 = 1_900_000_000_000;
/// Wall clocks are wrong by up to an hour. Tokens have to grow all the same.
const CLOCK_ERROR_MILLISECONDS_MAX: u64 = 3_600_000;

impl Simulation {
    pub(super) fn start(&mut self, slot: u8) {
        self.start_from(slot, None);
    }

    /// Starts a process, which goes on from the state of a stopped one if there is one.
    pub(super) fn start_from(&mut self, slot: u8, saved: Option<&[u8]>) {
        self.incarnations += 1;
        let incarnation = self.incarnations;
        let started_at = self.world.now;
        let record = self.directories.as_ref().and_then(|records| records[usize::from(slot)]);
        let window_left = self.window.saturating_sub(started_at);
        let clock_error = self.world.random.below(CLOCK_ERROR_MILLISECONDS_MAX);
        let bootstrap = BootstrapSettings {
            slot,
            slot_count: self.slots.len() as u8,
            incarnation,
            bootstrap_until: Instant::from_nanos(window_left * 1_000),
            was_member: record.is_some() && !self.only_promised.contains(&slot),
            has_directory: self.directories.is_some(),
            record,
            again_from: Instant::from_nanos(0),
            unix_milliseconds_at_zero: UNIX_MILLISECONDS + started_at / 1_000 - clock_error,
        };
        let settings = NodeSettings {
            bootstrap,
            table: TableLimits { key_count_max: 100_000, waiters_per_key_max: 100 },
            hash_seed: [7; 16],
            seed: self.seed ^ incarnation << 8,
        };
        let now = Instant::from_nanos(0);
        if let Some(saved) = saved {
            self.promises.check_resumed(resumed(settings, saved, now));
        }
        let new = || Replicated::new(settings, now);
        let mut locks = saved.map_or_else(new, |saved| resumed(settings, saved, now));
        locks.versions.own = self.next_version(slot, saved.is_some());
        let leases = locks.recorded_leases();
        let engine = Engine::over(locks, 100, 100);
        let rate = 90 + self.world.random.below(21);
        self.slots[usize::from(slot)] = Some(Process {
            incarnation,
            engine,
            started_at,
            rate,
            paused_until: 0,
            backlog: Vec::new(),
            sessions: BTreeMap::new(),
            stalled: BTreeMap::new(),
            severed: BTreeMap::new(),
            leases,
            is_recording: false,
            compared: (0, 0),
            stage: None,
            late_admission: None,
            late_requests: Vec::new(),
        });
        self.world.after(1, Event::Timer { slot, incarnation });
        // A connection and its handshake take several messages.
        self.world.after(20_000 + 4 * self.world.distance, Event::Connect { slot });
    }
}
