//! The results, and their presentation.

pub(crate) mod document;
pub(crate) mod markdown;
pub(crate) mod plot;
pub(crate) mod progress;
mod text;

use serde::Serialize;

use crate::cell::{Cell, Goal};
use crate::measure::hold::Held;
use crate::measure::idle::Idle;
use crate::measure::join::Join;
use crate::measure::lateness::Deadlines;
use crate::measure::lost::Lost;
use crate::measure::throughput::{Percentiles, Sample};
use crate::scheduling::Scheduling;
use crate::system::System;

/// Upper limit of the peak resident memory in all workloads of a single server. Guarantee
/// `small-and-fast`.
pub(crate) const PEAK_BYTES_GOAL: u64 = 10_000_000;
/// Upper limit of the memory per held key.
pub(crate) const BYTES_PER_KEY_GOAL: f64 = 150.0;
/// Upper limit of the resident memory with 10,000 idle connections.
pub(crate) const IDLE_BYTES_GOAL: u64 = 40_000_000;
/// Upper limit of the lateness of leases and waits under load.
pub(crate) const LATE_MILLIS_GOAL: f64 = 20.0;
/// Upper limit of the time until a replacement node is a voter.
pub(crate) const JOIN_SECONDS_GOAL: f64 = 10.0;
/// Upper limit of the leader's 99th percentile latency while a replacement node joins.
pub(crate) const JOIN_P99_MICROS_GOAL: f64 = 20_000.0;
/// Two processors may be slower than one by this share, which is the variation between runs on an
/// idle machine.
pub(crate) const PROCESSORS_LOSS_TOLERATED: f64 = 0.03;

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) unix_seconds: u64,
    /// The commit, with `+` if files were changed.
    pub(crate) commit: String,
    /// The Cargo profile of the server, unless a program was given.
    pub(crate) build: String,
    pub(crate) processor: String,
    /// The class of the load generator and of single servers. Clusters have
    /// [`Scheduling::DEFAULT`].
    pub(crate) scheduling: Scheduling,
    /// Number of runs per workload and system.
    pub(crate) runs: usize,
    pub(crate) seconds: f64,
    pub(crate) systems: Vec<Measured>,
    pub(crate) missing: Vec<System>,
    pub(crate) cells: Vec<CellResult>,
    /// Peak resident memory in all workloads of a single server.
    pub(crate) peaks: Vec<(System, u64)>,
    pub(crate) held: Vec<(System, Outcome<Held>)>,
    pub(crate) idle: Vec<(System, Outcome<Idle>)>,
    pub(crate) lost: Vec<(System, Outcome<Lost>)>,
    pub(crate) deadlines: Option<Outcome<Deadlines>>,
    pub(crate) processors: Option<Outcome<Processors>>,
    pub(crate) join: Option<Outcome<Join>>,
    /// The time of a sync on the idle disk, if nodes had state directories.
    pub(crate) sync_micros: Option<Percentiles>,
}

#[derive(Debug, Serialize)]
pub(crate) struct Measured {
    pub(crate) system: System,
    /// The version that the program prints.
    pub(crate) version: Option<String>,
}

#[derive(Debug, Serialize)]
pub(crate) struct CellResult {
    pub(crate) cell: Cell,
    pub(crate) goal: Goal,
    pub(crate) figures: Vec<(System, Outcome<Sample>)>,
}

/// A result, or why a measurement failed.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome<T> {
    Measured(T),
    Failed(String),
}

impl<T> Outcome<T> {
    pub(crate) fn of(result: std::io::Result<T>) -> Self {
        match result {
            Ok(value) => Self::Measured(value),
            Err(error) => Self::Failed(error.to_string()),
        }
    }

    pub(crate) fn measured(&self) -> Option<&T> {
        match self {
            Self::Measured(value) => Some(value),
            Self::Failed(_) => None,
        }
    }
}

/// Median throughput of Ticketing, by processors and threads.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub(crate) struct Processors {
    pub(crate) one: f64,
    /// Two processors, one of which the load generator uses too, with the default number of
    /// threads.
    pub(crate) two: f64,
    /// The same, with two threads.
    pub(crate) two_threads: f64,
}

impl CellResult {
    pub(crate) fn sample(&self, system: System) -> Option<&Sample> {
        let found = self.figures.iter().find(|(of, _)| *of == system);
        found.and_then(|(_, outcome)| outcome.measured())
    }

    /// Returns the processor time per request relative to the echo server.
    pub(crate) fn cpu_per_echo(&self) -> Option<f64> {
        let cost = |system| Some(self.sample(system)?.server_cpu_seconds_per_million_ops);
        Some(cost(System::Ticketing)? / cost(System::Echo)?)
    }
}

/// A goal and its result.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(crate) struct Verdict {
    pub(crate) what: String,
    pub(crate) goal: String,
    pub(crate) figure: String,
    pub(crate) met: bool,
}

impl Report {
    /// Returns the hand-offs of one key relative to the round trips of the echo server on one
    /// connection. A hand-off takes one round trip, from the grant to the release and back.
    pub(crate) fn hand_offs_per_round_trip(&self) -> Option<f64> {
        let sample = |cell, system| {
            let result = self.cells.iter().find(|result| result.cell == cell)?;
            result.sample(system)
        };
        let hand_offs = sample(Cell::HandOff, System::Ticketing)?.pairs_per_second;
        Some(hand_offs / sample(Cell::Lone, System::Echo)?.ops_per_second)
    }

    /// Returns all goals that were measured.
    pub(crate) fn verdicts(&self) -> Vec<Verdict> {
        let mut verdicts = Vec::new();
        for result in &self.cells {
            cell_verdicts(result, &mut verdicts);
        }
        let ours = |system: System| system == System::Ticketing;
        if let Some((_, peak)) = self.peaks.iter().find(|(system, _)| ours(*system)) {
            let what = "single server: peak resident memory through all its cells above";
            let (goal, figure) = (text::megabytes(PEAK_BYTES_GOAL), text::megabytes(*peak));
            verdicts.push(Verdict::new(what, "under", goal, figure, *peak < PEAK_BYTES_GOAL));
        }
        let held = self.held.iter().find(|(system, _)| ours(*system));
        if let Some(held) = held.and_then(|(_, held)| held.measured()) {
            held_verdicts(held, &mut verdicts);
        }
        let idle = self.idle.iter().find(|(system, _)| ours(*system));
        if let Some(idle) = idle.and_then(|(_, idle)| idle.measured()) {
            let what = format!("{} idle authenticated connections", text::count(idle.connections));
            let (goal, figure) =
                (text::megabytes(IDLE_BYTES_GOAL), text::megabytes(idle.resident_bytes));
            let met = idle.resident_bytes < IDLE_BYTES_GOAL;
            verdicts.push(Verdict::new(&what, "under", goal, figure, met));
        }
        if let Some(Outcome::Measured(deadlines)) = &self.deadlines {
            deadline_verdicts(deadlines, &mut verdicts);
        }
        if let Some(Outcome::Measured(processors)) = &self.processors {
            let Processors { one, two, two_threads } = *processors;
            let met = two >= one * (1.0 - PROCESSORS_LOSS_TOLERATED);
            let goal = format!(
                "{} pairs/s (1 processor) less {:.0} % for noise",
                text::count(one as usize),
                PROCESSORS_LOSS_TOLERATED * 100.0
            );
            let figure = format!(
                "{} pairs/s ({} with `TICKETING_THREADS=2`)",
                text::count(two as usize),
                text::count(two_threads as usize)
            );
            let what = "2 processors, one of them shared with the generator";
            verdicts.push(Verdict::new(what, "at least", goal, figure, met));
        }
        if let Some(Outcome::Measured(join)) = &self.join {
            join_verdicts(join, &mut verdicts);
        }
        verdicts
    }
}

impl Verdict {
    fn new(what: &str, bound: &str, goal: String, figure: String, met: bool) -> Self {
        Self { what: what.to_owned(), goal: format!("{bound} {goal}"), figure, met }
    }
}

fn cell_verdicts(result: &CellResult, verdicts: &mut Vec<Verdict>) {
    let Some(ours) = result.sample(System::Ticketing) else { return };
    let (goal, title) = (result.goal, result.cell.title());
    let pairs = |value: f64| format!("{} pairs/s", text::count(value as usize));
    if let Some(least) = goal.pairs_per_second {
        let met = ours.pairs_per_second >= least;
        let requests = text::count(ours.ops_per_second as usize);
        let figure = format!("{} ({requests} requests/s)", pairs(ours.pairs_per_second));
        verdicts.push(Verdict::new(title, "at least", pairs(least), figure, met));
    }
    if let (Some(least), Some(etcd)) = (goal.pairs_per_etcd, result.sample(System::Etcd)) {
        let ratio = ours.pairs_per_second / etcd.pairs_per_second;
        let (bound, figure) = (format!("{least:.0} × etcd"), format!("{ratio:.1} × etcd"));
        verdicts.push(Verdict::new(title, "at least", bound, figure, ratio >= least));
    }
    if let (Some(most), Some(ratio)) = (goal.cpu_per_echo, result.cpu_per_echo()) {
        let what = format!("{title}: processor time per request");
        let (bound, figure) = (format!("{most:.2} × echo"), format!("{ratio:.2} × echo"));
        verdicts.push(Verdict::new(&what, "at most", bound, figure, ratio <= most));
    }
    if let Some(most) = goal.hand_off_p99_micros {
        let p99 = ours.hand_off_micros.p99;
        let what = format!("{title}: hand-off, 99th percentile");
        let (bound, figure) = (text::micros(most), text::micros(p99));
        verdicts.push(Verdict::new(&what, "under", bound, figure, p99 < most));
    }
    if let Some(most) = goal.leader_peak_bytes {
        let peak = ours.server_peak_bytes;
        let what = format!("{title}: leader's peak resident memory");
        let (bound, figure) = (text::megabytes(most), text::megabytes(peak));
        verdicts.push(Verdict::new(&what, "under", bound, figure, peak < most));
    }
}

fn held_verdicts(held: &Held, verdicts: &mut Vec<Verdict>) {
    let what = format!("bytes per held 32-byte key, {} held", text::count(held.keys));
    let (bound, figure) =
        (format!("{BYTES_PER_KEY_GOAL:.0}"), format!("{:.0}", held.bytes_per_key));
    let met = held.bytes_per_key <= BYTES_PER_KEY_GOAL;
    verdicts.push(Verdict::new(&what, "at most", bound, figure, met));
    let what = "memory of released keys is used again";
    let bound = format!("{} + 1 %", text::megabytes(held.full_bytes));
    let figure = text::megabytes(held.refilled_bytes);
    verdicts.push(Verdict::new(what, "at most", bound, figure, held.is_reused()));
}

fn deadline_verdicts(deadlines: &Deadlines, verdicts: &mut Vec<Verdict>) {
    for (name, found) in [("leases", deadlines.expiry), ("waits", deadlines.timeout)] {
        let what = format!("{} {name} ending under full load", text::count(found.count as usize));
        let bound = format!("{LATE_MILLIS_GOAL:.0} ms late, none early");
        let figure = format!("{:.1} ms late, {} early", found.max_millis, found.early);
        let met = found.max_millis <= LATE_MILLIS_GOAL && found.early == 0;
        verdicts.push(Verdict::new(&what, "at most", bound, figure, met));
    }
}

fn join_verdicts(join: &Join, verdicts: &mut Vec<Verdict>) {
    let what = format!("3 nodes, {} keys held: a replacement joins", text::count(join.keys));
    let (bound, figure) = (format!("{JOIN_SECONDS_GOAL:.0} s"), format!("{:.1} s", join.seconds));
    let met = join.seconds < JOIN_SECONDS_GOAL;
    verdicts.push(Verdict::new(&what, "under", bound, figure, met));
    let what = "while it joins: the leader's answers, 99th percentile";
    let p99 = join.latency_micros.p99;
    let (bound, figure) = (text::micros(JOIN_P99_MICROS_GOAL), text::micros(p99));
    verdicts.push(Verdict::new(what, "under", bound, figure, p99 < JOIN_P99_MICROS_GOAL));
}

#[cfg(test)]
mod tests;
