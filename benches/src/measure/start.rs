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
/// Starts with each table.
const START_COUNT: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Start {
    pub(crate) keys: usize,
    /// Median time from the start of the process until it has released a saved key.
    pub(crate) seconds: f64,
    /// Median time from SIGTERM to the end of the process.
    pub(crate) stop_seconds: f64,
}

/// Measures a table of `keys` and a larger one, in turns.
pub(crate) fn run(program: &Path, core: usize, keys: usize) -> io::Result<[Start; 2]> {
    let mut tables = [Saved::new(program, core, keys)?, Saved::new(program, core, FACTOR * keys)?];
    for _ in 0..START_COUNT {
        tables.iter_mut().try_for_each(Saved::restart)?;
    }
    Ok(tables.map(|table| Start {
        keys: table.keys,
        seconds: median(table.starts),
        stop_seconds: median(table.stops),
    }))
}

/// A state directory with held keys, and the times that were measured with it.
struct Saved<'a> {
    program: &'a Path,
    core: usize,
    state: TempDir,
    keys: usize,
    /// The last grants. Each start releases one, which shows that the table was saved.
    grants: Vec<Grant>,
    starts: Vec<f64>,
    stops: Vec<f64>,
}

impl<'a> Saved<'a> {
    fn new(program: &'a Path, core: usize, keys: usize) -> io::Result<Self> {
        let (state, grants, starts, stops) = (TempDir::new()?, Vec::new(), Vec::new(), Vec::new());
        let mut saved = Self { program, core, state, keys, grants, starts, stops };
        let (server, driver) = (saved.start()?, driver());
        let mut holder = Holder::open(&driver, server.address(), FILL_BATCH_KEYS)?;
        for numbers in batches(keys, FILL_BATCH_KEYS) {
            let last = holder.take(numbers)?.filter(|grant| grant.number + START_COUNT >= keys);
            saved.grants.extend(last);
        }
        drop(holder);
        saved.stop(server)?;
        Ok(saved)
    }

    fn start(&self) -> io::Result<Process> {
        let (keys, state) = (Some(self.keys + SPARE_KEYS), Some(self.state.path()));
        let tuning = Tuning { keys, state, ..Tuning::default() };
        System::Ticketing.start(self.program, &[self.core], tuning)
    }

    fn stop(&mut self, mut server: Process) -> io::Result<()> {
        let began_at = now_nanos();
        server.stop()?;
        self.stops.push(seconds_since(began_at));
        Ok(())
    }

    fn restart(&mut self) -> io::Result<()> {
        let began_at = now_nanos();
        let server = self.start()?;
        let round = self.starts.len();
        Holder::open(&driver(), server.address(), 1)?.release(&self.grants[round..=round])?;
        self.starts.push(seconds_since(began_at));
        if self.starts.len() < START_COUNT { self.stop(server) } else { Ok(()) }
    }
}

fn driver() -> TicketingDriver {
    TicketingDriver::new().with_lease(LEASE_SECONDS_MAX)
}

fn seconds_since(nanos: u64) -> f64 {
    (now_nanos() - nanos) as f64 / NANOS_PER_SECOND as f64
}
