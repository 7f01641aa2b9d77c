//! A durable single server: a group of one voter, and the file `state` beside its log.

use super::Simulation;
use crate::cluster::disk::simulated::SimulatedFiles;
use crate::cluster::disk::{
    Finding, Inheritance, OpenError, OpenSettings, StartupState, Store, newest_token, open,
    write_new_log,
};
use crate::cluster::membership::slot_history::clock_floor;
use crate::cluster::simulation::timeline::tell;
use crate::limits::LOST_LOG_TOKEN_COUNT;
use crate::requests::{Clients, FinalState};
use std::convert::Infallible;
use std::time::Duration;
use ticketing_lock_core::{Instant, LockTable, Stored, lease_time};

/// The wait for a lost log. No client asks for a longer lease while a log may be lost.
const LOST_LEASE_SECONDS: u8 = 3;
const START: Instant = Instant::from_nanos(0);

/// What a start finds beside the log. The server writes it in one durable step, and tests of real
/// processes check that.
#[derive(Clone, Debug)]
pub(crate) enum StateFile {
    InLog {
        token_floor: u64,
    },
    Stopped {
        locks: Vec<u8>,
        clients: Vec<u8>,
        lease_time_left: Duration,
    },
    /// The first start, or a crash that has left no locks.
    Waiting {
        token_floor: u64,
        lease_time_left: Duration,
    },
}

impl StateFile {
    pub(crate) const NEW: Self = Self::Waiting { token_floor: 0, lease_time_left: Duration::ZERO };

    fn of(FinalState { table, clients, lease_time_left, stopped_at, .. }: FinalState) -> Self {
        let mut locks = Vec::new();
        let Ok(()) = table.save(stopped_at, |piece| {
            locks.extend_from_slice(piece);
            Ok::<_, Infallible>(())
        });
        Self::Stopped { locks, clients: clients.encode(), lease_time_left }
    }

    /// Resumes the log if it counts and is whole, and creates a new one otherwise.
    pub(super) fn open(
        &mut self,
        mut files: SimulatedFiles,
        settings: &OpenSettings<'_>,
        unix_milliseconds: u64,
    ) -> Result<(Store<SimulatedFiles>, StartupState), OpenError> {
        if let Self::InLog { token_floor } = *self {
            let is_whole = files.has_member() && !files.directory().is_cut();
            let opened = open(files.clone(), settings, START)?;
            let is_resumed = matches!(opened.1.finding, Finding::Resumed { .. });
            assert_eq!(is_resumed, is_whole, "{:?}", opened.1.finding);
            if is_resumed {
                return Ok(opened);
            }
            let token_floor = newest_token(&mut files)?.max(token_floor) + LOST_LOG_TOKEN_COUNT;
            *self = Self::Waiting { token_floor, lease_time_left: lease_time(LOST_LEASE_SECONDS) };
        }
        let (table, clients, token_floor, lease_time_left) = match self {
            Self::InLog { .. } => unreachable!("its log was resumed or given up"),
            Self::Stopped { locks, clients, lease_time_left } => {
                let table =
                    LockTable::decode_stored(locks, Stored::Timed, settings.hash_seed, START, None);
                (table.expect("as it was saved"), Clients::decode(clients), 0, *lease_time_left)
            }
            Self::Waiting { token_floor, lease_time_left } => {
                let table = LockTable::new(settings.hash_seed, settings.table);
                (table, Clients::default(), *token_floor, *lease_time_left)
            }
        };
        let token_floor = token_floor.max(clock_floor(unix_milliseconds));
        let inheritance = Inheritance { table, clients, token_floor, lease_time_left };
        open(write_new_log(files, settings, inheritance, START)?, settings, START)
    }
}

impl Simulation {
    pub(crate) fn is_single(&self) -> bool {
        self.slots.len() == 1
    }

    /// A single server that is about to start for the first time.
    pub(crate) fn single(seed: u64) -> Self {
        let mut simulation = Self::new(seed, 1);
        simulation.keep_directories(0..1);
        simulation
    }

    /// Takes the locks of a stopped single server out of its log, unless that has to stay.
    pub(crate) fn leave_log(&mut self) {
        let [Some(process)] = &mut self.slots[..] else { return };
        if let Some(stopped) = process.engine.take_final_state(process.local(self.world.now)) {
            // The thread of the disk has ended.
            process.writer = None;
            self.disk(0).state = StateFile::of(stopped);
            tell!(self, Process, "slot 0 moves its locks from the log to the state file");
        }
    }
}
