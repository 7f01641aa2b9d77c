//! The order of measurements. Systems take turns: one runs while the others are stopped.

use std::io::{self, Error};
use std::path::{Path, PathBuf};

use crate::cell::Cell;
use crate::clock::{NANOS_PER_SECOND, unix_seconds};
use crate::cluster::Cluster;
use crate::measure::meter::Cores;
use crate::measure::throughput::{self, Sample};
use crate::measure::{hold, idle, join, lateness, lost, sync};
use crate::proc::processor_name;
use crate::process::Process;
use crate::report::progress::Progress;
use crate::report::{CellResult, Measured, Outcome, Processors, Report};
use crate::scheduling::{Scheduling, sharing_cores};
use crate::system::{System, Tuning};

/// Connections in addition to those that are measured.
const SPARE: usize = 64;
/// The idle connections are authenticated with this token.
const TOKEN: &str = "the load tool's client token";
/// Shortest run for deadlines. Each probe takes more than a second per round.
const DEADLINE_NANOS_MIN: u64 = 5 * NANOS_PER_SECOND;

/// Peak resident memory of each system, in bytes.
type Peaks = Vec<(System, u64)>;

#[derive(Debug)]
pub(crate) struct Plan {
    /// The installed systems and their programs.
    pub(crate) systems: Vec<(System, PathBuf)>,
    /// The requested systems that are not installed.
    pub(crate) missing: Vec<System>,
    pub(crate) cells: Vec<Cell>,
    /// Number of runs per workload and system.
    pub(crate) runs: usize,
    pub(crate) nanos: u64,
    /// Number of keys to hold. 0 skips the measurement.
    pub(crate) held_keys: usize,
    /// Number of idle connections to open. 0 skips the measurement.
    pub(crate) idle_connections: usize,
    /// Number of keys that a cluster holds while a node is replaced. 0 skips the measurement.
    pub(crate) join_keys: usize,
    /// Whether to measure deadlines, lost connections, and one processor against two.
    pub(crate) own_checks: bool,
    pub(crate) cores: Cores,
    pub(crate) commit: String,
    /// How the server was built.
    pub(crate) build: String,
}

impl Plan {
    /// Fails if a server cannot be started. The report contains measurements that failed later.
    pub(crate) fn run(&self) -> io::Result<Report> {
        let mut progress = Progress::new(self.step_count());
        let has_disks = self.cells.iter().any(|cell| cell.is_durable());
        let sync_micros = has_disks.then(sync::run).transpose()?;
        let (cells, peaks) = self.throughput(&mut progress)?;
        let held = self.held(&mut progress);
        let idle = self.idle(&mut progress);
        let lost = self.lost(&mut progress);
        let ours = self.ours().filter(|_| self.own_checks);
        let deadlines = ours.map(|program| {
            progress.step("deadlines under full load");
            Outcome::of(self.deadlines(program))
        });
        let processors = ours.map(|program| {
            progress.step("two processors");
            Outcome::of(self.processors(program))
        });
        let ours = self.ours().filter(|_| self.join_keys > 0);
        let join = ours.map(|program| {
            progress.step("a replacement node joins");
            Outcome::of(self.join(program))
        });
        progress.finish();
        Ok(Report {
            unix_seconds: unix_seconds(),
            commit: self.commit.clone(),
            build: self.build.clone(),
            processor: processor_name(),
            scheduling: Scheduling::current()?,
            runs: self.runs,
            seconds: self.nanos as f64 / NANOS_PER_SECOND as f64,
            systems: self
                .systems
                .iter()
                .map(|(system, program)| Measured {
                    system: *system,
                    version: system.version(program),
                })
                .collect(),
            missing: self.missing.clone(),
            cells,
            peaks,
            held,
            idle,
            lost,
            deadlines,
            processors,
            join,
            sync_micros,
        })
    }

    /// Returns the program of Ticketing, if it is measured.
    fn ours(&self) -> Option<&Path> {
        let ours = self.systems.iter().find(|(system, _)| *system == System::Ticketing);
        ours.map(|(_, program)| program.as_path())
    }

    fn step_count(&self) -> usize {
        let turns = |cell: &Cell| self.contenders(*cell).count() * self.runs;
        let locks = self.systems.iter().filter(|(system, _)| system.has_locks()).count();
        let ours = self.ours().is_some();
        self.cells.iter().map(turns).sum::<usize>()
            + locks * usize::from(self.held_keys > 0)
            + locks * usize::from(self.idle_connections > 0)
            + locks * usize::from(self.own_checks)
            + 2 * usize::from(self.own_checks && ours)
            + usize::from(self.join_keys > 0 && ours)
    }

    /// Returns the indices of the systems that the workload is meant for.
    fn contenders(&self, cell: Cell) -> impl Iterator<Item = usize> {
        let fits = move |system: System| {
            if cell.is_clustered() {
                system.has_clusters()
            } else {
                system.has_locks() || !cell.is_contended()
            }
        };
        let systems = self.systems.iter().enumerate();
        systems.filter(move |(_, (system, _))| fits(*system)).map(|(place, _)| place)
    }

    fn throughput(&self, progress: &mut Progress) -> io::Result<(Vec<CellResult>, Peaks)> {
        let mut servers = Vec::new();
        if self.cells.iter().any(|cell| !cell.is_clustered()) {
            for (system, program) in &self.systems {
                servers.push(self.start_paused(*system, program)?);
            }
        }
        let mut results = Vec::new();
        for cell in &self.cells {
            let mut turns = Turns::new(self.contenders(*cell).collect());
            for run in 1..=self.runs {
                for turn in 0..turns.places.len() {
                    let place = turns.places[turn];
                    let (system, program) = &self.systems[place];
                    let (title, name) = (cell.title(), system.name());
                    progress.step(&format!("{title} · {name} · run {run}"));
                    let sample = if cell.is_clustered() {
                        self.cluster_turn(*system, program, *cell)
                    } else {
                        self.turn(*system, &servers[place], *cell)
                    };
                    if sample.is_err() && !cell.is_clustered() {
                        // The failed run must not affect the next workload.
                        servers[place] = self.start_paused(*system, program)?;
                    }
                    turns.record(turn, sample);
                }
            }
            results.push(CellResult {
                cell: *cell,
                goal: cell.goal(),
                figures: turns.medians(|place| self.systems[place].0),
            });
        }
        let systems = self.systems.iter().map(|(system, _)| *system);
        let peak = |(system, server): (System, &Process)| Ok((system, server.memory()?.peak_bytes));
        let peaks = systems.zip(&servers).map(peak).collect::<io::Result<_>>()?;
        Ok((results, peaks))
    }

    fn start_paused(&self, system: System, program: &Path) -> io::Result<Process> {
        let server = system.start(program, &[self.cores.server], Tuning::default())?;
        server.pause()?;
        Ok(server)
    }

    fn turn(&self, system: System, server: &Process, cell: Cell) -> io::Result<Sample> {
        server.resume()?;
        let sample = throughput::run(system, server, self.cores, cell.shape(), self.nanos);
        server.pause()?;
        sample
    }

    /// Starts a new cluster for each run, because a stopped one would first have to elect a leader.
    fn cluster_turn(&self, system: System, program: &Path, cell: Cell) -> io::Result<Sample> {
        sharing_cores(self.cores, |cores| {
            let cluster = Cluster::start(system, program, cores, cell.is_durable())?;
            throughput::run_cluster(&cluster, self.cores, cell.shape(), self.nanos)
        })
    }

    fn join(&self, program: &Path) -> io::Result<join::Join> {
        sharing_cores(self.cores, |cores| {
            let mut cluster = Cluster::start(System::Ticketing, program, cores, false)?;
            join::run(&mut cluster, Cell::ClusterShallow.shape(), self.join_keys)
        })
    }

    fn held(&self, progress: &mut Progress) -> Vec<(System, Outcome<hold::Held>)> {
        if self.held_keys == 0 {
            return Vec::new();
        }
        let tuning = Tuning { keys: Some(2 * self.held_keys + SPARE), ..Tuning::default() };
        self.each_lock_system(|system, program| {
            progress.step(&format!("held keys · {}", system.name()));
            let server = system.start(program, &[self.cores.server], tuning)?;
            hold::run(system, &server, self.held_keys)
        })
    }

    fn idle(&self, progress: &mut Progress) -> Vec<(System, Outcome<idle::Idle>)> {
        let count = self.idle_connections;
        if count == 0 {
            return Vec::new();
        }
        let tuning =
            Tuning { connections: Some(count + SPARE), token: Some(TOKEN), ..Tuning::default() };
        self.each_lock_system(|system, program| {
            progress.step(&format!("idle connections · {}", system.name()));
            // The server inherits the limit, so it is raised first.
            idle::raise_open_files(count)?;
            let server = system.start(program, &[self.cores.server], tuning)?;
            idle::run(system, &server, tuning.token, count)
        })
    }

    fn lost(&self, progress: &mut Progress) -> Vec<(System, Outcome<lost::Lost>)> {
        if !self.own_checks {
            return Vec::new();
        }
        self.each_lock_system(|system, program| {
            progress.step(&format!("lost connections · {}", system.name()));
            let server = system.start(program, &[self.cores.server], Tuning::default())?;
            lost::run(system, &server)
        })
    }

    fn each_lock_system<T>(
        &self,
        mut measure: impl FnMut(System, &Path) -> io::Result<T>,
    ) -> Vec<(System, Outcome<T>)> {
        let locks = self.systems.iter().filter(|(system, _)| system.has_locks());
        locks.map(|(system, program)| (*system, Outcome::of(measure(*system, program)))).collect()
    }

    fn deadlines(&self, program: &Path) -> io::Result<lateness::Deadlines> {
        let ours = System::Ticketing;
        let server = ours.start(program, &[self.cores.server], Tuning::default())?;
        lateness::run(&server, Cell::Deep.shape(), self.nanos.max(DEADLINE_NANOS_MIN))
    }

    /// Compares one core with two: with the default number of threads and with one per core. The
    /// load generator uses one of them too.
    fn processors(&self, program: &Path) -> io::Result<Processors> {
        let cores = [self.cores.server, self.cores.generator];
        let start = |cores: &[usize], io_threads| {
            let tuning = Tuning { io_threads, ..Tuning::default() };
            let server = System::Ticketing.start(program, cores, tuning)?;
            server.pause()?;
            io::Result::Ok(server)
        };
        let servers = [start(&cores[..1], None)?, start(&cores, None)?, start(&cores, Some(2))?];
        let mut samples = [Vec::new(), Vec::new(), Vec::new()];
        for _ in 0..self.runs {
            for (server, samples) in servers.iter().zip(&mut samples) {
                samples.push(self.turn(System::Ticketing, server, Cell::Pipelined)?);
            }
        }
        let [one, two, two_threads] =
            samples.map(|samples| Sample::median(&samples).pairs_per_second);
        Ok(Processors { one, two, two_threads })
    }
}

/// The results of one workload.
struct Turns {
    places: Vec<usize>,
    samples: Vec<Result<Vec<Sample>, String>>,
}

impl Turns {
    fn new(places: Vec<usize>) -> Self {
        let samples = places.iter().map(|_| Ok(Vec::new())).collect();
        Self { places, samples }
    }

    /// One failed run fails the workload. A median of the remaining runs would look too good.
    fn record(&mut self, turn: usize, sample: io::Result<Sample>) {
        match (&mut self.samples[turn], sample) {
            (Ok(samples), Ok(sample)) => samples.push(sample),
            (all @ Ok(_), Err(error)) => *all = Err(error.to_string()),
            (Err(_), _) => {}
        }
    }

    fn medians(self, system: impl Fn(usize) -> System) -> Vec<(System, Outcome<Sample>)> {
        let figures = self.places.iter().zip(self.samples);
        figures
            .map(|(place, samples)| {
                let median = samples.map(|samples| Sample::median(&samples));
                (system(*place), Outcome::of(median.map_err(Error::other)))
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_run_fails_only_its_system() {
        let mut turns = Turns::new(vec![0, 1]);
        turns.record(0, Ok(Sample { pairs_per_second: 1.0, ..Sample::default() }));
        turns.record(1, Ok(Sample::default()));
        turns.record(1, Err(Error::other("gone")));
        turns.record(1, Ok(Sample::default()));
        let figures = turns.medians(|place| System::ALL[place]);
        assert_eq!(figures[0].1.measured().map(|sample| sample.pairs_per_second), Some(1.0));
        assert_eq!(figures[1], (System::ALL[1], Outcome::Failed("gone".into())));
    }

    #[test]
    fn the_number_of_steps_is_known_in_advance() {
        let systems = System::ALL.map(|system| (system, PathBuf::new())).into();
        let plan = Plan {
            systems,
            missing: Vec::new(),
            cells: vec![Cell::Shallow, Cell::HandOff, Cell::ClusterShallow],
            runs: 3,
            nanos: 1,
            held_keys: 1,
            idle_connections: 0,
            join_keys: 1,
            own_checks: true,
            cores: Cores { server: 0, generator: 1 },
            commit: String::new(),
            build: String::new(),
        };
        let locks = System::ALL.len() - 1;
        // The echo server skips contended workloads, and two systems have clusters.
        let cells = 3 * System::ALL.len() + 3 * locks + 3 * 2;
        assert_eq!(plan.step_count(), cells + 2 * locks + 2 + 1);
    }
}
