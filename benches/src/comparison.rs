//! Compares two builds of the server.
//!
//! The speed of a virtual machine changes within seconds, by more than most changes of the code. So
//! both builds run at the same time, and the load moves between them many times per second.

use std::fmt::Write;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use crate::cell::Cell;
use crate::clock::now_nanos;
use crate::cluster::Cluster;
use crate::driver::TicketingDriver;
use crate::load::Load;
use crate::measure::meter::Cores;
use crate::measure::throughput::WARM_UP_NANOS;
use crate::process::Process;
use crate::ratio::Ratio;
use crate::report::progress::Progress;
use crate::scheduling::sharing_cores;
use crate::system::{System, Tuning};

/// How long the load stays with one build: many round trips even of a deep pipeline.
const SLICE_NANOS: u64 = 50_000_000;

#[derive(Debug)]
pub(crate) struct Comparison {
    pub(crate) server: PathBuf,
    /// The build that `server` is compared with.
    pub(crate) baseline: PathBuf,
    pub(crate) cells: Vec<Cell>,
    /// Every run has new processes, because their places in memory affect their speed.
    pub(crate) runs: usize,
    /// The time of each build in a run.
    pub(crate) nanos: u64,
    pub(crate) cores: Cores,
}

/// What one build did in a run.
#[derive(Clone, Copy, Debug, Default)]
struct Work {
    pairs: u64,
    nanos: u64,
    /// Processor time of the server, or of all nodes.
    cpu_nanos: u64,
}

/// A running build.
enum Subject {
    Single(Process),
    /// A cluster, and the slot of its leader.
    Cluster(Box<Cluster>, usize),
}

impl Comparison {
    /// Returns a table with one row of ratios per workload.
    pub(crate) fn run(&self) -> io::Result<String> {
        let mut progress = Progress::new(self.cells.len() * self.runs);
        let mut rows = Vec::new();
        for cell in &self.cells {
            let mut runs = Vec::new();
            for run in 1..=self.runs {
                progress.step(&format!("{} · run {run}", cell.title()));
                runs.push(self.run_once(*cell, run.is_multiple_of(2))?);
            }
            rows.push((*cell, runs));
        }
        progress.finish();
        Ok(table(&rows))
    }

    /// Returns the work of the server and of the baseline. Which one starts first takes turns.
    fn run_once(&self, cell: Cell, is_baseline_first: bool) -> io::Result<[Work; 2]> {
        let mut programs = [&self.server, &self.baseline];
        programs.rotate_left(usize::from(is_baseline_first));
        let run = |cores: &[usize]| {
            let [first, second] = programs.map(|program| Subject::start(program, cell, cores));
            alternate(&[first?, second?], cell, self.nanos)
        };
        let mut works = if cell.is_clustered() {
            sharing_cores(self.cores, run)?
        } else {
            run(&[self.cores.server])?
        };
        works.rotate_left(usize::from(is_baseline_first));
        Ok(works)
    }
}

/// Moves the load between the two until each has had it for `nanos`.
fn alternate(subjects: &[Subject; 2], cell: Cell, nanos: u64) -> io::Result<[Work; 2]> {
    let drivers = [subjects[0].driver()?, subjects[1].driver()?];
    let open = |side: usize| Load::open(&drivers[side], subjects[side].address(), cell.shape(), 0);
    let mut loads = [open(0)?, open(1)?];
    for load in &mut loads {
        slice(load, WARM_UP_NANOS)?;
    }
    let mut works = [Work::default(); 2];
    for _ in 0..nanos.div_ceil(2 * SLICE_NANOS) {
        // In this order, a steady change of the machine's speed affects both alike.
        for side in [0, 1, 1, 0] {
            let (subject, load, work) = (&subjects[side], &mut loads[side], &mut works[side]);
            let cpu_before = subject.cpu_nanos()?;
            work.nanos += slice(load, SLICE_NANOS)?;
            work.cpu_nanos += subject.cpu_nanos()?.saturating_sub(cpu_before);
            work.pairs += load.tally().pairs;
        }
    }
    Ok(works)
}

/// Runs the load for `nanos`, and then until every request is answered. Returns the whole time.
fn slice(load: &mut Load<'_, TicketingDriver>, nanos: u64) -> io::Result<u64> {
    load.reset();
    let start = now_nanos();
    load.start()?;
    load.run(nanos, &mut None)?;
    load.drain()?;
    Ok(now_nanos() - start)
}

impl Subject {
    fn start(program: &Path, cell: Cell, cores: &[usize]) -> io::Result<Self> {
        if !cell.is_clustered() {
            return System::Ticketing.start(program, cores, Tuning::default()).map(Self::Single);
        }
        let cluster = Cluster::start(System::Ticketing, program, cores, cell.is_durable())?;
        let leader = cluster.leader()?;
        Ok(Self::Cluster(Box::new(cluster), leader))
    }

    fn driver(&self) -> io::Result<TicketingDriver> {
        match self {
            Self::Single(_) => Ok(TicketingDriver::new()),
            Self::Cluster(cluster, _) => cluster.ticketing_driver(),
        }
    }

    /// Returns the process that serves clients, and all others.
    fn processes(&self) -> (&Process, Vec<&Process>) {
        match self {
            Self::Single(server) => (server, Vec::new()),
            Self::Cluster(cluster, leader) => cluster.split(*leader),
        }
    }

    fn address(&self) -> SocketAddr {
        self.processes().0.address()
    }

    fn cpu_nanos(&self) -> io::Result<u64> {
        let (server, others) = self.processes();
        others.into_iter().chain([server]).map(|process| Ok(process.usage()?.cpu_nanos)).sum()
    }
}

fn table(rows: &[(Cell, Vec<[Work; 2]>)]) -> String {
    let mut text = "The server's figures divided by the baseline's, with intervals of 95 %.\n\n\
                    | workload | pairs/s | processor time per pair |\n|---|---|---|\n"
        .to_owned();
    for (cell, runs) in rows {
        let ratio = |figure: fn(&Work) -> f64| {
            Ratio::of(runs.iter().map(|[server, baseline]| figure(server) / figure(baseline)))
        };
        let speed = ratio(|work| work.pairs as f64 / work.nanos as f64);
        let cost = ratio(|work| work.cpu_nanos as f64 / work.pairs as f64);
        let _ = writeln!(text, "| {} | {speed} | {cost} |", cell.title());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ratio::RATIO_COUNT_MIN;

    #[test]
    fn a_faster_server_has_more_pairs_and_less_time_per_pair() {
        let baseline = Work { pairs: 100, nanos: 1_000, cpu_nanos: 800 };
        let runs = vec![[Work { pairs: 200, ..baseline }, baseline]; RATIO_COUNT_MIN];
        let text = table(&[(Cell::Shallow, runs)]);
        let row = "| 64 connections × depth 1 | 2.000 (2.000 to 2.000) | 0.500 (0.500 to 0.500) |";
        assert!(text.contains(row), "{text}");
    }
}
