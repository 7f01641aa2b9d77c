//! Command line of the load generator.

use std::fs;
use std::io::{self, Error};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Parser, ValueEnum};
use rustix::thread::{CpuSet, sched_getaffinity};
use ticketing_test_servers::{commit, processor_name};

use crate::cell::Cell;
use crate::clock::{NANOS_PER_SECOND, unix_seconds};
use crate::echo::Echo;
use crate::measure::meter::Cores;
use crate::plan::{Part, Plan};
use crate::process::run_on;
use crate::program;
use crate::ratio::RATIO_COUNT_MIN;
use crate::report::{Measured, Report, document, markdown, plot, readme};
use crate::scheduling::Scheduling;
use crate::system::{ECHO_ARGUMENT, System};

/// The sizes of a measurement.
#[derive(Clone, Copy)]
struct Sizes {
    runs: usize,
    seconds: f64,
    keys: usize,
    idle_connections: usize,
    settle_seconds: u64,
}

const FULL: Sizes = Sizes {
    runs: RATIO_COUNT_MIN,
    seconds: 0.5,
    keys: 4_000_000,
    idle_connections: 10_000,
    settle_seconds: 10,
};
const QUICK: Sizes =
    Sizes { runs: 1, seconds: 0.2, keys: 100_000, idle_connections: 500, settle_seconds: 1 };

/// Measures the server on this machine, and compares it with an echo server and the other lock
/// servers installed here. `benches/install.sh` installs them.
///
/// Without options, it measures only the server, with 64 connections × depth 16, and prints two
/// numbers.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask bench")]
struct Arguments {
    /// Measure everything, with the published server.
    #[arg(long, conflicts_with_all = ["cells", "only", "cluster"])]
    all: bool,
    /// Make one short run, with fewer keys and connections. Measures everything, unless other
    /// options choose. The results are rough.
    #[arg(long)]
    quick: bool,
    /// Measure only clusters: their throughput without and with state directories, and how a
    /// replacement node joins. TMPDIR chooses the disk.
    #[arg(long, conflicts_with_all = ["cells", "only"])]
    cluster: bool,
    /// Measure only these systems.
    #[arg(long, value_delimiter = ',', value_name = "SYSTEMS")]
    systems: Vec<System>,
    /// Measure only these workloads.
    #[arg(long, value_delimiter = ',', value_name = "CELLS")]
    cells: Vec<Cell>,
    /// Make only these other measurements.
    #[arg(long, value_delimiter = ',', value_name = "PARTS")]
    only: Vec<Part>,
    /// Runs per workload and system; four times as many where a few percent matter. Intervals need
    /// 5 [default: 5, with --quick 1].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    runs: Option<u16>,
    /// Each system's time in a run, in seconds [default: 0.5, with --quick 0.2].
    #[arg(long, value_parser = seconds)]
    seconds: Option<f64>,
    /// Keys in the largest table [default: 4000000, with --quick 100000].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1_000..=20_000_000))]
    keys: Option<u32>,
    /// The server's executable. Without it, the server is built: with --all for musl, as it is
    /// published, and otherwise for this machine's C library.
    #[arg(long, value_name = "PATH")]
    server: Option<PathBuf>,
    /// Cargo profile of those given programs that are not in Cargo's folder for their profile.
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
    /// Compare the server with this other build of it, and print ratios [default: all workloads].
    #[arg(long, value_name = "PATH")]
    #[arg(conflicts_with_all = ["all", "quick", "systems", "only"])]
    against: Option<PathBuf>,
    /// Core for the servers [default: the first available].
    #[arg(long)]
    server_core: Option<usize>,
    /// Core for the load generator [default: the second available].
    #[arg(long)]
    generator_core: Option<usize>,
    /// Write all results to this file, too.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Update the tables in the README and in the handbook, and the handbook's plots.
    #[arg(long, requires = "all", conflicts_with_all = ["quick", "systems", "keys"])]
    update_docs: bool,
}

impl Arguments {
    /// Whether the options choose workloads or other measurements.
    fn chooses(&self) -> bool {
        self.cluster || !self.cells.is_empty() || !self.only.is_empty()
    }

    /// Whether everything is measured.
    fn is_complete(&self) -> bool {
        self.all || (self.quick && !self.chooses())
    }

    /// Whether only the default workload is measured.
    fn is_summary(&self) -> bool {
        !self.is_complete() && !self.chooses() && self.against.is_none()
    }

    fn measurements(&self) -> (Vec<Cell>, Vec<Part>) {
        let cells = Cell::value_variants().iter().copied();
        if self.is_summary() {
            (vec![Cell::Pipelined], Vec::new())
        } else if self.is_complete() {
            (cells.collect(), Part::value_variants().to_vec())
        } else if self.cluster {
            let join = self.against.is_none().then_some(Part::Join);
            (cells.filter(|cell| cell.is_clustered()).collect(), join.into_iter().collect())
        } else if self.chooses() {
            (self.cells.clone(), self.only.clone())
        } else {
            (cells.collect(), Vec::new())
        }
    }

    /// Returns the systems that are to have a column.
    fn wanted(&self) -> Vec<System> {
        match self.systems.as_slice() {
            [] if self.is_summary() || self.against.is_some() => {
                vec![System::Ticketing]
            }
            [] if self.cluster => vec![System::Ticketing, System::Etcd],
            [] => System::ALL.to_vec(),
            systems => System::ALL.into_iter().filter(|system| systems.contains(system)).collect(),
        }
    }
}

fn seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(value) if (0.1..=600.0).contains(&value) => Ok(value),
        _ => Err("expected a number of seconds from 0.1 to 600".into()),
    }
}

pub(crate) fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1);
    let result = if arguments.next().as_deref() == Some(ECHO_ARGUMENT) {
        echo(&arguments.next().unwrap_or_default())
    } else {
        bench(&Arguments::parse())
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::FAILURE
        }
    }
}

fn echo(address: &str) -> io::Result<()> {
    let mut echo = Echo::new(TcpListener::bind(address)?)?;
    loop {
        echo.turn(None)?;
    }
}

fn bench(arguments: &Arguments) -> io::Result<()> {
    if arguments.against.is_some()
        && arguments.runs.is_some_and(|runs| usize::from(runs) < RATIO_COUNT_MIN)
    {
        return Err(Error::other(format!("--against needs at least --runs {RATIO_COUNT_MIN}")));
    }
    let root = repository()?;
    let plan = plan(arguments, &root)?;
    let measured = |(system, program): &(System, PathBuf)| {
        let build = || program::describe(program, arguments.profile.as_deref());
        let build = system.is_ticketing().then(build).transpose()?;
        Ok(Measured { system: *system, version: system.version(program), build })
    };
    let systems = plan.systems.iter().map(measured).collect::<io::Result<Vec<_>>>()?;
    let mut missing = arguments.wanted();
    missing.retain(|system| systems.iter().all(|measured| measured.system != *system));
    run_on(&[plan.cores.generator])?;
    let report = Report {
        unix_seconds: unix_seconds(),
        commit: commit(&root),
        processor: processor_name(),
        scheduling: Scheduling::current()?,
        runs: plan.runs,
        seconds: plan.nanos as f64 / NANOS_PER_SECOND as f64,
        systems,
        missing,
        results: plan.run()?,
    };
    if arguments.is_summary() {
        print_summary(&report)?;
    } else if arguments.against.is_some() {
        print!("{}", markdown::comparison(&report));
    } else {
        print!("{}", markdown::full(&report));
    }
    if let Some(path) = &arguments.json {
        fs::write(path, serde_json::to_string_pretty(&report)? + "\n")?;
    }
    if arguments.update_docs {
        write_documents(&report, &root)?;
    }
    Ok(())
}

/// Prints the result of a run without options.
fn print_summary(report: &Report) -> io::Result<()> {
    let Some(sample) = report.results.cells[0].sample(System::Ticketing) else {
        return Err(Error::other(markdown::full(report)));
    };
    println!("{:.0} pairs/s", sample.pairs_per_second);
    println!(
        "{:.2} server CPU-seconds per million requests",
        sample.server_cpu_seconds_per_million_ops
    );
    eprint!("{}{}", markdown::head(report), markdown::remarks(report));
    Ok(())
}

fn plan(arguments: &Arguments, root: &Path) -> io::Result<Plan> {
    let sizes = if arguments.quick { QUICK } else { FULL };
    let (cells, parts) = arguments.measurements();
    Ok(Plan {
        cores: cores(arguments)?,
        systems: systems(arguments, root)?,
        cells,
        parts,
        runs: arguments.runs.map_or(sizes.runs, usize::from),
        nanos: (arguments.seconds.unwrap_or(sizes.seconds) * NANOS_PER_SECOND as f64) as u64,
        keys: arguments.keys.map_or(sizes.keys, |keys| keys as usize),
        idle_connections: sizes.idle_connections,
        settle_nanos: sizes.settle_seconds * NANOS_PER_SECOND,
    })
}

/// Finds or builds the programs.
fn systems(arguments: &Arguments, root: &Path) -> io::Result<Vec<(System, PathBuf)>> {
    let mut systems = Vec::new();
    for (system, option, path) in [
        (System::Ticketing, "--server", &arguments.server),
        (System::Baseline, "--against", &arguments.against),
    ] {
        if let Some(path) = path {
            systems.push((system, program(option, path)?));
        }
    }
    let wanted = arguments.wanted();
    if !wanted.contains(&System::Ticketing) {
        systems.clear();
    } else if arguments.server.is_none() && arguments.all {
        systems.push((System::Ticketing, program::build_published(root)?));
    } else if arguments.server.is_none() {
        systems.push((System::Ticketing, program::build_native(root)?));
    }
    let ours = systems.iter().find(|(system, _)| *system == System::Ticketing);
    let plain = ours.map(|(_, program)| (System::Plain, program.clone()));
    systems.extend(plain.filter(|_| arguments.against.is_none()));
    let tools = std::env::var_os("CI_TOOLS").map_or(root.join("target/ci-tools"), PathBuf::from);
    systems.extend(wanted.into_iter().filter_map(|system| Some((system, system.find(&tools)?))));
    systems.sort();
    Ok(systems)
}

/// Returns the absolute path of the program that an option names.
fn program(option: &str, path: &Path) -> io::Result<PathBuf> {
    path.canonicalize()
        .map_err(|error| Error::new(error.kind(), format!("{option} {}: {error}", path.display())))
}

/// Returns the configured cores. The defaults are the first two that this process may use.
fn cores(arguments: &Arguments) -> io::Result<Cores> {
    let allowed = sched_getaffinity(None)?;
    let mut free = (0..CpuSet::MAX_CPU).filter(|core| allowed.is_set(*core));
    let first = arguments.server_core.or_else(|| free.next());
    let second = arguments.generator_core.or_else(|| free.find(|core| Some(*core) != first));
    match (first, second) {
        (Some(server), Some(generator)) if server != generator => Ok(Cores { server, generator }),
        _ => Err(Error::other(
            "two different cores are needed, one for the server and one for the generator",
        )),
    }
}

fn repository() -> io::Result<PathBuf> {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let root = here.parent().ok_or_else(|| Error::other("the crate is not in the workspace"))?;
    Ok(root.to_owned())
}

fn write_documents(report: &Report, root: &Path) -> io::Result<()> {
    let handbook = root.join("docs/src");
    let page = handbook.join("benchmarks.md");
    document::update(&root.join("README.md"), &readme::table(report))?;
    document::update(&page, &markdown::full(report))?;
    let images = handbook.join("images");
    fs::create_dir_all(&images)?;
    fs::write(images.join("throughput.svg"), plot::throughput(report))?;
    fs::write(images.join("latency.svg"), plot::latency(report))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn valid_options_are_parsed_and_invalid_ones_rejected() {
        Arguments::command().debug_assert();
        let parse = |line: &str| Arguments::try_parse_from(line.split(' '));
        let arguments =
            parse("bench --systems echo,redis --cells 64x1,cluster-64x16").expect("valid");
        assert_eq!(arguments.systems, [System::Echo, System::Redis]);
        assert_eq!(arguments.cells, [Cell::Shallow, Cell::ClusterPipelined]);
        let arguments = parse("bench --cluster --quick --systems ticketing").expect("valid");
        assert!(arguments.cluster && arguments.quick);
        for wrong in ["--runs 0", "--seconds 0", "--update-docs", "--cluster --all", "--keys 9"] {
            assert!(parse(&format!("bench {wrong}")).is_err(), "{wrong}");
        }
    }

    #[test]
    fn options_choose_what_is_measured() {
        let chosen = |line: &str| Arguments::parse_from(line.split(' ')).measurements();
        assert_eq!(chosen("bench"), (vec![Cell::Pipelined], vec![]));
        assert_eq!(chosen("bench --quick --only start"), (vec![], vec![Part::Start]));
        assert_eq!(chosen("bench --cells 1x1 --only idle"), (vec![Cell::Lone], vec![Part::Idle]));
        let (cells, parts) = chosen("bench --all");
        assert_eq!((&*cells, &*parts), (Cell::value_variants(), Part::value_variants()));
        assert_eq!(chosen("bench --against other"), (cells, vec![]));
    }
}
