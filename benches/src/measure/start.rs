//! The time that a single server needs to start with saved keys.

use std::io;
use std::path::Path;

use serde::Serialize;
use tempfile::TempDir;

use super::hold::{FILL_BATCH_KEYS, Grant, Holder, batches};
use super::throughput::median;
use crate::clock::{NANOS_PER_SECOND, now_nanos};
use crate::driver::{LEASE_SECONDS_MAX, TicketingDriver};
use crate::process::Process;
use crate::subject::SPARE_KEYS;
use crate::system::{System, Tuning};

/// The large table has this many times the keys of the small one.
const FACTOR: usize = 10;
/// In each round, a table starts as often as takes about as long as one start of the large one. A
/// single short start would catch the machine in a fast or a slow second.
const ROUND_COUNT: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Start {
    pub(crate) keys: usize,
    /// Time from the start of the process until it has released a saved key.
    pub(crate) seconds: f64,
    /// Time from SIGTERM to the end of the process.
    pub(crate) stop_seconds: f64,
}

/// Measures a table of `keys` and a larger one, in turns.
pub(crate) fn run(program: &Path, core: usize, keys: usize) -> io::Result<[Start; 2]> {
    let mut tables = [Saved::new(program, core, keys)?, Saved::new(program, core, FACTOR * keys)?];
    for _ in 0..ROUND_COUNT {
        let [small, large] = &mut tables;
        (0..FACTOR).try_for_each(|_| small.restart())?;
        large.restart()?;
    }
    Ok(tables.map(|table| Start {
        keys: table.keys,
        seconds: median_of_rounds(&table.starts),
        stop_seconds: median_of_rounds(&table.stops),
    }))
}

fn median_of_rounds(times: &[f64]) -> f64 {
    let mean = |round: &[f64]| round.iter().sum::<f64>() / round.len() as f64;
    median(times.chunks(times.len() / ROUND_COUNT).map(mean).collect())
}

/// A server with held keys and a state directory, and the times that were measured with it.
struct Saved<'a> {
    program: &'a Path,
    core: usize,
    /// Declared before the directory, so that it ends first.
    server: Process,
    state: TempDir,
    keys: usize,
    /// The last grants. Each start releases one, which shows that the table was saved.
    grants: Vec<Grant>,
    starts: Vec<f64>,
    stops: Vec<f64>,
}

impl<'a> Saved<'a> {
    fn new(program: &'a Path, core: usize, keys: usize) -> io::Result<Self> {
        let (state, mut grants) = (TempDir::new()?, Vec::new());
        let (server, driver) = (start(program, core, keys, state.path())?, driver());
        let mut holder = Holder::open(&driver, server.address(), FILL_BATCH_KEYS)?;
        for numbers in batches(keys, FILL_BATCH_KEYS) {
            let is_last = |grant: &Grant| grant.number + ROUND_COUNT * FACTOR >= keys;
            grants.extend(holder.take(numbers)?.filter(is_last));
        }
        let (starts, stops) = (Vec::new(), Vec::new());
        Ok(Self { program, core, server, state, keys, grants, starts, stops })
    }

    /// The start follows the stop at once. A virtual machine gives memory that stays free back to
    /// its host, and only the large table would pay for fetching it again.
    fn restart(&mut self) -> io::Result<()> {
        let began_at = now_nanos();
        self.server.stop()?;
        self.stops.push(seconds_since(began_at));
        let began_at = now_nanos();
        self.server = start(self.program, self.core, self.keys, self.state.path())?;
        let round = self.starts.len();
        Holder::open(&driver(), self.server.address(), 1)?.release(&self.grants[round..=round])?;
        self.starts.push(seconds_since(began_at));
        Ok(())
    }
}

fn start(program: &Path, core: usize, keys: usize, state: &Path) -> io::Result<Process> {
    let tuning = Tuning { keys: Some(keys + SPARE_KEYS), state: Some(state), ..Tuning::default() };
    System::Ticketing.start(program, &[core], tuning)
}

fn driver() -> TicketingDriver {
    TicketingDriver::new().with_lease(LEASE_SECONDS_MAX)
}

fn seconds_since(nanos: u64) -> f64 {
    (now_nanos() - nanos) as f64 / NANOS_PER_SECOND as f64
}
