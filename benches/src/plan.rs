//! What is measured, and in which order.

use std::io;
use std::path::{Path, PathBuf};

use clap::ValueEnum;

use crate::cell::{Cell, Setup};
use crate::clock::NANOS_PER_SECOND;
use crate::cluster::Cluster;
use crate::measure::meter::Cores;
use crate::measure::{hold, idle, join, lateness, lost, pauses, start, sync, turns};
use crate::process::Process;
use crate::report::progress::Progress;
use crate::report::{CellResult, Outcome, Results};
use crate::scheduling::sharing_cores;
use crate::subject::{SPARE_KEYS, Subject};
use crate::system::{System, Tuning};

/// Connections in addition to those that are measured.
const SPARE_CONNECTIONS: usize = 64;
/// The idle connections are authenticated with this token.
const TOKEN: &str = "the load tool's client token";
/// Length of the run for deadlines. Each probe takes more than a second per round.
const DEADLINE_NANOS: u64 = 5 * NANOS_PER_SECOND;
/// Where a few percent matter, the builds of Ticketing have this many times the runs.
pub(crate) const CLOSE_RUN_FACTOR: usize = 4;

/// A measurement other than a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// Bytes per held key, with a quarter of --keys.
    Memory,
    /// The longest pause while the table grows to --keys and shrinks, and the memory that stays.
    Pauses,
    /// A start with a quarter of --keys saved, and with ten times as many.
    Start,
    /// Memory of idle connections.
    Idle,
    /// Time until the next client has the key of a lost connection.
    Lost,
    /// How late leases and waits end under full load.
    Deadlines,
    /// A replacement node joins a cluster that holds a quarter of --keys.
    Join,
}

impl Part {
    fn is_for(self, system: System) -> bool {
        match system {
            System::Ticketing => true,
            System::Redis | System::Valkey => {
                matches!(self, Self::Memory | Self::Pauses | Self::Idle | Self::Lost)
            }
            System::Etcd => matches!(self, Self::Memory | Self::Idle | Self::Lost),
            _ => false,
        }
    }

    pub(crate) const fn title(self) -> &'static str {
        match self {
            Self::Memory => "bytes per held key",
            Self::Pauses => "pauses",
            Self::Start => "a start with saved keys",
            Self::Idle => "idle connections",
            Self::Lost => "lost connections",
            Self::Deadlines => "deadlines under full load",
            Self::Join => "a replacement node joins",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Plan {
    /// The systems and their programs.
    pub(crate) systems: Vec<(System, PathBuf)>,
    pub(crate) cells: Vec<Cell>,
    pub(crate) parts: Vec<Part>,
    /// Number of runs per workload and system.
    pub(crate) runs: usize,
    /// The time of each system in a run.
    pub(crate) nanos: u64,
    /// Number of keys in the largest table.
    pub(crate) keys: usize,
    pub(crate) idle_connections: usize,
    /// The time in which a server can give memory back.
    pub(crate) settle_nanos: u64,
    pub(crate) cores: Cores,
}

impl Plan {
    /// The results contain the measurements that failed.
    pub(crate) fn run(&self) -> io::Result<Results> {
        let mut progress = Progress::new(self.step_count());
        let has_disks = self.cells.iter().any(|cell| cell.is_durable());
        let mut results =
            Results { sync_micros: has_disks.then(sync::run).transpose()?, ..Results::default() };
        for cell in &self.cells {
            results.cells.push(if cell.is_clustered() {
                sharing_cores(self.cores, |_| Ok(self.cell(*cell, &mut progress)))?
            } else {
                self.cell(*cell, &mut progress)
            });
        }
        for (part, system, program) in self.steps() {
            progress.step(&format!("{} · {}", part.title(), system.name()));
            self.part(part, system, program, &mut results);
        }
        progress.finish();
        Ok(results)
    }

    fn steps(&self) -> impl Iterator<Item = (Part, System, &Path)> {
        self.parts.iter().flat_map(|part| {
            let systems = self.systems.iter().filter(|(system, _)| part.is_for(*system));
            systems.map(|(system, program)| (*part, *system, program.as_path()))
        })
    }

    fn step_count(&self) -> usize {
        self.cells.iter().map(|cell| self.run_count(*cell)).sum::<usize>() + self.steps().count()
    }

    fn run_count(&self, cell: Cell) -> usize {
        self.runs * if cell.has_close_ratios() { CLOSE_RUN_FACTOR } else { 1 }
    }

    /// Returns the systems that take part in a run. Each run begins with another one.
    fn contenders(&self, cell: Cell, run: usize) -> Vec<(System, &Path)> {
        let is_extra = cell.has_close_ratios() && !run.is_multiple_of(CLOSE_RUN_FACTOR);
        let systems = self.systems.iter().map(|(system, program)| (*system, program.as_path()));
        let mut systems: Vec<_> = systems
            .filter(|(system, _)| cell.is_for(*system) && (system.is_ticketing() || !is_extra))
            .collect();
        let first = run.checked_rem(systems.len()).unwrap_or_default();
        systems.rotate_left(first);
        systems
    }

    fn cell(&self, cell: Cell, progress: &mut Progress) -> CellResult {
        let (setup, mut result) = (cell.setup(self.keys), CellResult::new(cell, self.keys));
        // A process's place in memory affects its speed, so each run has new ones of Ticketing.
        // But a large table takes long to fill, and a log on disk long to reach its full size.
        let is_kept = matches!(setup, Setup::Held(_)) || cell.is_durable();
        let mut subjects: Vec<Subject> = Vec::new();
        for run in 0..self.run_count(cell) {
            progress.step(&format!("{} · run {}", result.title, run + 1));
            subjects.retain(|subject| is_kept || !subject.system.is_ticketing());
            let contenders = self.contenders(cell, run);
            for (system, program) in &contenders {
                if !result.has_failed(*system) && subjects.iter().all(|s| s.system != *system) {
                    match Subject::start(*system, program, setup, self.cores) {
                        Ok(subject) => subjects.push(subject),
                        Err(error) => result.record(run, *system, Err(error)),
                    }
                }
            }
            let running = |(system, _): &(System, _)| subjects.iter().find(|s| s.system == *system);
            let running: Vec<&Subject> = contenders.iter().filter_map(running).collect();
            for (subject, sample) in running.iter().zip(turns::run(&running, cell, self.nanos)) {
                result.record(run, subject.system, sample);
            }
            subjects.retain(|subject| !result.has_failed(subject.system));
        }
        result
    }

    fn part(&self, part: Part, system: System, program: &Path, results: &mut Results) {
        let (core, quarter) = (self.cores.server, self.keys / 4);
        let tuning = Tuning { keys: Some(self.keys + SPARE_KEYS), ..Tuning::default() };
        let server = || system.start(program, &[core], tuning);
        match part {
            Part::Memory => {
                let held = server().and_then(|server| hold::run(system, &server, quarter));
                results.held.push((system, Outcome::of(held)));
            }
            Part::Pauses => {
                let run = |server| pauses::run(system, &server, self.keys, self.settle_nanos);
                results.pauses.push((system, Outcome::of(server().and_then(run))));
            }
            Part::Start => results.starts = Some(Outcome::of(start::run(program, core, quarter))),
            Part::Idle => results.idle.push((system, Outcome::of(self.idle(system, program)))),
            Part::Lost => {
                let lost = server().and_then(|server| lost::run(system, &server));
                results.lost.push((system, Outcome::of(lost)));
            }
            Part::Deadlines => {
                let run =
                    |server: Process| lateness::run(&server, Cell::Deep.shape(), DEADLINE_NANOS);
                results.deadlines = Some(Outcome::of(server().and_then(run)));
            }
            Part::Join => {
                results.join = Some(Outcome::of(sharing_cores(self.cores, |cores| {
                    let mut cluster = Cluster::start(system, program, cores, false)?;
                    join::run(&mut cluster, Cell::ClusterShallow.shape(), quarter)
                })));
            }
        }
    }

    fn idle(&self, system: System, program: &Path) -> io::Result<idle::Idle> {
        let count = self.idle_connections;
        let connections = Some(count + SPARE_CONNECTIONS);
        let tuning = Tuning { connections, token: Some(TOKEN), ..Tuning::default() };
        // The server inherits the limit, so it is raised first.
        idle::raise_open_files(count)?;
        let server = system.start(program, &[self.cores.server], tuning)?;
        idle::run(system, &server, tuning.token, count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan() -> Plan {
        let systems = [System::Echo, System::Ticketing, System::Etcd, System::Baseline];
        Plan {
            systems: systems.map(|system| (system, PathBuf::new())).into(),
            cells: vec![Cell::Shallow, Cell::HandOff],
            parts: vec![Part::Memory, Part::Pauses],
            runs: 3,
            nanos: 1,
            keys: 1,
            idle_connections: 0,
            settle_nanos: 0,
            cores: Cores { server: 0, generator: 1 },
        }
    }

    #[test]
    fn the_number_of_steps_is_known_in_advance() {
        assert_eq!(plan().step_count(), 3 * CLOSE_RUN_FACTOR + 3 + 2 + 1);
    }

    #[test]
    fn only_the_builds_of_ticketing_have_extra_runs() {
        let plan = plan();
        let systems = |cell, run| -> Vec<System> {
            plan.contenders(cell, run).into_iter().map(|(system, _)| system).collect()
        };
        assert_eq!(systems(Cell::Shallow, 0).len(), 4);
        assert_eq!(systems(Cell::Shallow, 1), [System::Baseline, System::Ticketing]);
        assert_eq!(systems(Cell::HandOff, 1), [System::Etcd, System::Baseline, System::Ticketing]);
    }
}
