//! Starting processes.

use super::directories::{CHANGE_COUNT_MAX, Writer};
use super::event::Event;
use super::single::StateFile;
use super::{Process, Simulation};
use crate::cluster::disk::simulated::SimulatedFiles;
use crate::cluster::disk::{FileId, Finding, OpenError, OpenSettings, StartupState, Store, open};
use crate::cluster::membership::slot_history::BootstrapSettings;
use crate::cluster::node::view::{view, view_mut};
use crate::cluster::node::{Node, NodeSettings};
use crate::cluster::simulation::checks::grant_log::GrantReader;
use crate::cluster::simulation::timeline::tell;
use crate::peer::ids::Incarnation;
use crate::peer::version::Version;
use crate::requests::Engine;
use std::collections::BTreeMap;
use ticketing_lock_core::Instant;

/// A process that cannot start is started again after this time, in microseconds.
const RETRY_MICROSECONDS: u64 = 500_000;
const UNIX_MILLISECONDS: u64 = 1_900_000_000_000;
/// Wall clocks are wrong by up to an hour. Tokens have to grow all the same.
const CLOCK_ERROR_MILLISECONDS_MAX: u64 = 3_600_000;

impl Simulation {
    /// The time of a wall clock without an error.
    pub(crate) fn unix_milliseconds(&self) -> u64 {
        UNIX_MILLISECONDS + self.world.now / 1_000 - self.conditions.clock_lag_milliseconds
    }

    /// Starts a process, with the state directory of its slot if there is one.
    pub(crate) fn start(&mut self, slot: u8) {
        self.incarnations += 1;
        let disk = self.disks[usize::from(slot)].as_ref();
        let has_marker =
            disk.is_some_and(|it| it.files.directory().content(FileId::Marker).is_some());
        let error_max =
            if self.conditions.has_exact_clocks { 0 } else { CLOCK_ERROR_MILLISECONDS_MAX };
        let bootstrap = BootstrapSettings {
            slot,
            slot_count: self.slots.len() as u8,
            incarnation: Incarnation(self.incarnations),
            bootstrap_until: Instant::from_nanos(
                self.window.saturating_sub(self.world.now) * 1_000,
            ),
            has_directory: disk.is_some(),
            unix_milliseconds_at_zero: self.unix_milliseconds()
                - self.world.random.below(error_max),
        };
        let settings = NodeSettings {
            bootstrap,
            table: self.next_limits(),
            hash_seed: [7; 16],
            seed: self.seed ^ self.incarnations << 8,
        };
        let (version, now) = (self.next_version(slot, has_marker), Instant::from_nanos(0));
        let (mut locks, writer) = if bootstrap.has_directory {
            let Some((store, startup)) = self.open_directory(&settings, version) else {
                tell!(self, Process, "slot {slot} cannot open its state directory, and will retry");
                return self.world.after(RETRY_MICROSECONDS, Event::Start { slot });
            };
            self.tell_finding(slot, startup.finding);
            (Node::restart(settings, startup, now), Some(Writer { store, job: None }))
        } else {
            (Node::new(settings, now), None)
        };
        if !self.is_single() {
            self.promises.check_resumed(&mut locks);
        } else if let Some(disk) = &mut self.disks[0] {
            disk.state =
                StateFile::InLog { token_floor: view(&locks).replica.table().token_last() };
        }
        view_mut(&mut locks).versions.pretend(version);
        let mut engine = Engine::over(locks, 100, 100);
        let is_off = self.conditions.mixes_settings && self.world.random.one_in(2);
        engine.allow_long_holds(!is_off);
        self.add_process(engine, writer);
        self.tell_start(slot);
        if is_off {
            tell!(self, Process, "slot {slot} has long holds turned off");
        }
    }

    /// `None` if the disk fails. During faults, the power may fail in the middle of it.
    fn open_directory(
        &mut self,
        node: &NodeSettings,
        version: Version,
    ) -> Option<(Store<SimulatedFiles>, StartupState)> {
        let BootstrapSettings { slot, slot_count, incarnation, .. } = node.bootstrap;
        let is_cut = self.is_faulting && self.world.random.one_in(10);
        // A single server may found its log first.
        let count_max = if slot_count == 1 { 2 * CHANGE_COUNT_MAX } else { CHANGE_COUNT_MAX / 3 };
        let fuse = is_cut.then(|| self.world.random.below(count_max) as u32);
        let disk = self.disk(slot);
        let settings = OpenSettings {
            slot,
            version,
            table: node.table,
            hash_seed: node.hash_seed,
            seed: node.seed,
            log_id: blake3::hash(&incarnation.0.to_be_bytes()).into(),
            sizes: disk.sizes,
            token_floor_min: 0,
            memory_left: &|| usize::MAX,
        };
        disk.files.faults().fuse = fuse;
        let files = disk.files.clone();
        let opened = match slot_count {
            1 => disk.state.open(files, &settings, node.bootstrap.unix_milliseconds_at_zero),
            _ => open(files, &settings, Instant::from_nanos(0)),
        };
        disk.files.faults().fuse = None;
        let is_damaged = disk.files.directory().is_cut();
        match opened {
            Ok((_, StartupState { finding: Finding::Resumed { .. }, .. })) if is_damaged => {
                panic!("slot {slot} resumes with a log file that was cut")
            }
            Ok((_, StartupState { finding: Finding::Damaged(reason), .. })) if !is_damaged => {
                panic!("slot {slot} is damaged without a bad sector: {reason}")
            }
            Ok(opened) => Some(opened),
            Err(OpenError::Io(_)) => {
                if is_cut {
                    self.drop_cache(slot);
                }
                None
            }
            Err(error) => panic!("slot {slot} cannot start: {error:?}"),
        }
    }

    fn add_process(&mut self, mut engine: Engine<Node>, writer: Option<Writer>) {
        let BootstrapSettings { slot, incarnation, .. } = view(&engine.locks).settings.bootstrap;
        let started_at = self.world.now;
        let rate = 90 + self.world.random.below(21);
        // Only some processes log grants, so the checksums show that logging changes no state.
        let grant_reader = (incarnation.0 % 2 == 1).then(|| GrantReader::new(&mut engine));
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
            writer,
            compared: (0, 0),
            node_check_pause: 0,
            table_check_pause: 0,
            grant_reader,
            stage: None,
            late_admission: None,
            late_requests: Vec::new(),
        });
        self.world.after(1, Event::Timer { slot, incarnation });
        // A connection and its handshake take several messages.
        self.world.after(20_000 + 4 * self.world.distance, Event::Connect { slot });
    }
}
