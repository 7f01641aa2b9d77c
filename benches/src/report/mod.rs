//! The results, and their presentation.

pub(crate) mod document;
pub(crate) mod markdown;
pub(crate) mod plot;
pub(crate) mod progress;
pub(crate) mod readme;
mod table;
pub(crate) mod text;

use std::collections::BTreeMap;
use std::io;

use serde::Serialize;

use crate::cell::Cell;
use crate::measure::hold::Held;
use crate::measure::idle::Idle;
use crate::measure::join::Join;
use crate::measure::lateness::Deadlines;
use crate::measure::lost::Lost;
use crate::measure::pauses::Pauses;
use crate::measure::start::Start;
use crate::measure::throughput::{Percentiles, Sample};
use crate::ratio::Ratio;
use crate::scheduling::Scheduling;
use crate::system::System;

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) unix_seconds: u64,
    /// The commit, with `+` if files were changed.
    pub(crate) commit: String,
    pub(crate) processor: String,
    /// The class of the load generator and of single servers. Clusters have
    /// [`Scheduling::DEFAULT`].
    pub(crate) scheduling: Scheduling,
    /// Least number of runs per workload and system.
    pub(crate) runs: usize,
    pub(crate) seconds: f64,
    pub(crate) systems: Vec<Measured>,
    /// The requested systems that are not installed.
    pub(crate) missing: Vec<System>,
    pub(crate) results: Results,
}

#[derive(Debug, Serialize)]
pub(crate) struct Measured {
    pub(crate) system: System,
    /// The version that the program prints.
    pub(crate) version: Option<String>,
    /// The profile and the target of a build of Ticketing.
    pub(crate) build: Option<String>,
}

/// A measurement of several systems.
type BySystem<T> = Vec<(System, Outcome<T>)>;

#[derive(Debug, Default, Serialize)]
pub(crate) struct Results {
    pub(crate) cells: Vec<CellResult>,
    pub(crate) held: BySystem<Held>,
    pub(crate) pauses: BySystem<Pauses>,
    pub(crate) idle: BySystem<Idle>,
    pub(crate) lost: BySystem<Lost>,
    /// With the small table and with the large one.
    pub(crate) starts: Option<Outcome<[Start; 2]>>,
    pub(crate) deadlines: Option<Outcome<Deadlines>>,
    pub(crate) join: Option<Outcome<Join>>,
    /// The time of a sync on the idle disk, if nodes had state directories.
    pub(crate) sync_micros: Option<Percentiles>,
}

impl Results {
    /// Returns the figures of the guarantee `small-and-fast`: requests per second, and the peak of
    /// resident memory.
    fn small_and_fast(&self) -> Option<(f64, u64)> {
        let deep = self.cells.iter().find(|result| result.cell == Cell::Deep)?;
        Some((deep.sample(System::Ticketing)?.ops_per_second, self.peak_bytes(System::Ticketing)?))
    }

    /// Returns the highest resident memory of a single server in the plain workloads.
    fn peak_bytes(&self, system: System) -> Option<u64> {
        let plain = self.cells.iter().filter(|result| !result.cell.is_for(System::Plain));
        plain.filter_map(|result| Some(result.sample(system)?.server_peak_bytes)).max()
    }
}

fn outcome<T>(outcomes: &BySystem<T>, system: System) -> Option<&Outcome<T>> {
    outcomes.iter().find(|(of, _)| *of == system).map(|(_, outcome)| outcome)
}

/// A result, or why a measurement failed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome<T> {
    Measured(T),
    Failed(String),
}

impl<T> Outcome<T> {
    pub(crate) fn of(result: io::Result<T>) -> Self {
        match result {
            Ok(value) => Self::Measured(value),
            Err(error) => Self::Failed(error.to_string()),
        }
    }

    fn measured(&self) -> Option<&T> {
        match self {
            Self::Measured(value) => Some(value),
            Self::Failed(_) => None,
        }
    }
}

/// The results of one workload.
#[derive(Debug, Serialize)]
pub(crate) struct CellResult {
    pub(crate) cell: Cell,
    pub(crate) title: String,
    /// The samples of each system, by the number of their run.
    runs: BTreeMap<System, Outcome<BTreeMap<usize, Sample>>>,
}

impl CellResult {
    pub(crate) fn new(cell: Cell, keys_max: usize) -> Self {
        Self { cell, title: cell.title(keys_max), runs: BTreeMap::new() }
    }

    /// One failed run fails the system. A median of the remaining runs would look too good.
    pub(crate) fn record(&mut self, run: usize, system: System, sample: io::Result<Sample>) {
        match (self.runs.entry(system).or_insert(Outcome::Measured(BTreeMap::new())), sample) {
            (Outcome::Measured(samples), Ok(sample)) => _ = samples.insert(run, sample),
            (all @ Outcome::Measured(_), Err(error)) => *all = Outcome::Failed(error.to_string()),
            (Outcome::Failed(_), _) => {}
        }
    }

    pub(crate) fn has_failed(&self, system: System) -> bool {
        matches!(self.runs.get(&system), Some(Outcome::Failed(_)))
    }

    /// Returns the medians of a system's runs.
    pub(crate) fn sample(&self, system: System) -> Option<Sample> {
        let samples: Vec<Sample> = self.runs.get(&system)?.measured()?.values().copied().collect();
        Some(Sample::median(&samples))
    }

    /// Divides Ticketing's figure by another system's, in each run in which both took part.
    fn ratio(&self, other: System, figure: Figure) -> Option<Ratio> {
        let runs = |system| self.runs.get(&system)?.measured();
        let (ours, theirs) = (runs(System::Ticketing)?, runs(other)?);
        let ratio = |(run, sample)| Some(figure.of(sample) / figure.of(theirs.get(run)?));
        Ratio::of(ours.iter().filter_map(ratio))
    }
}

/// What two systems are compared by.
#[derive(Clone, Copy, Debug)]
enum Figure {
    PairsPerSecond,
    /// Per request; in a cluster, of the leader.
    ProcessorTime,
}

impl Figure {
    fn of(self, sample: &Sample) -> f64 {
        match self {
            Self::PairsPerSecond => sample.pairs_per_second,
            Self::ProcessorTime => sample.server_cpu_seconds_per_million_ops,
        }
    }
}

#[cfg(test)]
mod tests;
