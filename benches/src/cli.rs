//! Command line of the load generator.

use std::fs;
use std::io::{self, Error};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Parser;
use rustix::thread::{CpuSet, sched_getaffinity};

use crate::cell::Cell;
use crate::clock::NANOS_PER_SECOND;
use crate::comparison::Comparison;
use crate::echo::Echo;
use crate::measure::meter::Cores;
use crate::plan::Plan;
use crate::process::run_on;
use crate::ratio::RATIO_COUNT_MIN;
use crate::report::{Report, document, markdown, plot};
use crate::system::{ECHO_ARGUMENT, System};

/// Keys that are held to measure memory, and while a node of a cluster is replaced.
const HELD_KEYS: usize = 1_000_000;
const HELD_KEYS_QUICK: usize = 50_000;
const IDLE_CONNECTIONS: usize = 10_000;
const IDLE_CONNECTIONS_QUICK: usize = 500;
const SECONDS: f64 = 2.0;
const SECONDS_QUICK: f64 = 0.5;
const RUNS: usize = 3;
const RUNS_AGAINST: usize = 10;

/// The Cargo profile of the measured server: the one of published programs.
const PROFILE: &str = "dist";

/// Measures the server on this machine, and compares it with an echo server and the other lock
/// servers installed here.
///
/// Without options, it measures only the server, with 64 connections × depth 16, and prints two
/// numbers.
#[derive(Debug, Parser)]
#[command(name = "cargo xtask bench")]
struct Arguments {
    /// Measure everything: all workloads, all installed systems, memory and deadlines.
    #[arg(long)]
    all: bool,
    /// Measure everything, but with one short run and fewer keys and connections. The results are
    /// rough.
    #[arg(long)]
    quick: bool,
    /// Measure only clusters: their throughput without and with state directories, and how a
    /// replacement node joins. TMPDIR chooses the disk.
    #[arg(long, conflicts_with_all = ["all", "cells"])]
    cluster: bool,
    /// Measure only these systems.
    #[arg(long, value_delimiter = ',', value_name = "SYSTEMS")]
    systems: Vec<System>,
    /// Measure only these workloads, and memory and deadlines only with --all.
    #[arg(long, value_delimiter = ',', value_name = "CELLS")]
    cells: Vec<Cell>,
    /// Runs per workload and system; results are medians [default: 3, with --quick 1].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    runs: Option<u16>,
    /// Length of a run in seconds [default: 2, with --quick 0.5].
    #[arg(long, value_parser = seconds)]
    seconds: Option<f64>,
    /// Path of the server's executable. Without it, the server is built.
    #[arg(long)]
    server: Option<PathBuf>,
    /// Compare the server with this other build of it, and print ratios [default: all workloads, 10
    /// runs].
    #[arg(long, value_name = "PATH")]
    #[arg(conflicts_with_all = ["all", "quick", "systems", "json"])]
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
    #[arg(long, requires = "all", conflicts_with_all = ["quick", "cells", "systems"])]
    update_docs: bool,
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
    let root = repository()?;
    if let Some(baseline) = &arguments.against {
        let comparison = comparison(arguments, baseline, &root)?;
        run_on(&[comparison.cores.generator])?;
        print!("{}", comparison.run()?);
        return Ok(());
    }
    let plan = plan(arguments, &root)?;
    run_on(&[plan.cores.generator])?;
    let report = plan.run()?;
    if let Some(path) = &arguments.json {
        fs::write(path, serde_json::to_string_pretty(&report)? + "\n")?;
    }
    if arguments.update_docs {
        write_documents(&report, &root)?;
    }
    let table = arguments.all || arguments.quick || arguments.cluster;
    if table || !arguments.cells.is_empty() {
        print!("{}", markdown::full(&report));
        return Ok(());
    }
    print_summary(&report)
}

/// Prints the result of a run without options.
fn print_summary(report: &Report) -> io::Result<()> {
    let result = &report.cells[0];
    let Some(sample) = result.sample(System::Ticketing) else {
        return Err(Error::other(markdown::full(report)));
    };
    println!("{:.0} pairs/s", sample.pairs_per_second);
    println!(
        "{:.2} server CPU-seconds per million requests",
        sample.server_cpu_seconds_per_million_ops
    );
    eprintln!("measured: {}", report.build);
    eprint!("{}", markdown::remarks(report));
    Ok(())
}

fn plan(arguments: &Arguments, root: &Path) -> io::Result<Plan> {
    let cluster = arguments.cluster;
    let table = (arguments.all || arguments.quick) && !cluster;
    let canonical = !table && !cluster && arguments.cells.is_empty();
    let cells = match arguments.cells.as_slice() {
        [] if canonical => vec![Cell::Pipelined],
        [] if cluster => Cell::CLUSTER.to_vec(),
        [] => Cell::ALL.to_vec(),
        cells => cells.to_vec(),
    };
    let wanted = match arguments.systems.as_slice() {
        [] if canonical => vec![System::Ticketing],
        [] if cluster => System::ALL.into_iter().filter(|system| system.has_clusters()).collect(),
        [] => System::ALL.to_vec(),
        systems => systems.to_vec(),
    };
    let server = match &arguments.server {
        Some(path) => program("--server", path)?,
        None if wanted.contains(&System::Ticketing) => build_server(root)?,
        None => PathBuf::new(),
    };
    let (mut systems, mut missing) = (Vec::new(), Vec::new());
    for system in wanted {
        match system.find(&server) {
            Some(program) => systems.push((system, program)),
            None => missing.push(system),
        }
    }
    let quick = arguments.quick;
    let runs = arguments.runs.map_or(if quick { 1 } else { RUNS }, usize::from);
    let seconds = arguments.seconds.unwrap_or(if quick { SECONDS_QUICK } else { SECONDS });
    let size = |is_wanted, full, short| match (is_wanted, quick) {
        (false, _) => 0,
        (true, false) => full,
        (true, true) => short,
    };
    Ok(Plan {
        systems,
        missing,
        cells,
        runs,
        nanos: (seconds * NANOS_PER_SECOND as f64) as u64,
        held_keys: size(table, HELD_KEYS, HELD_KEYS_QUICK),
        idle_connections: size(table, IDLE_CONNECTIONS, IDLE_CONNECTIONS_QUICK),
        join_keys: size(table || cluster, HELD_KEYS, HELD_KEYS_QUICK),
        own_checks: table,
        cores: cores(arguments)?,
        commit: commit(root),
        build: match arguments.server {
            Some(_) => "a given program".to_owned(),
            None => format!("profile {PROFILE}"),
        },
    })
}

fn comparison(arguments: &Arguments, baseline: &Path, root: &Path) -> io::Result<Comparison> {
    let runs = arguments.runs.map_or(RUNS_AGAINST, usize::from);
    if runs < RATIO_COUNT_MIN {
        return Err(Error::other(format!("--against needs at least --runs {RATIO_COUNT_MIN}")));
    }
    Ok(Comparison {
        baseline: program("--against", baseline)?,
        server: match &arguments.server {
            Some(path) => program("--server", path)?,
            None => build_server(root)?,
        },
        cells: match arguments.cells.as_slice() {
            [] if arguments.cluster => Cell::CLUSTER.to_vec(),
            [] => Cell::ALL.to_vec(),
            cells => cells.to_vec(),
        },
        runs,
        nanos: (arguments.seconds.unwrap_or(SECONDS) * NANOS_PER_SECOND as f64) as u64,
        cores: cores(arguments)?,
    })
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

/// Builds the server and returns its path.
fn build_server(root: &Path) -> io::Result<PathBuf> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.current_dir(root).args([
        "build",
        "--profile",
        PROFILE,
        "--package",
        "ticketing-server",
    ]);
    if !command.status()?.success() {
        return Err(Error::other(
            "the server cannot be built; see the errors above, or use --server PATH",
        ));
    }
    // The server is in the same target directory as this program.
    let own = std::env::current_exe()?;
    let target = own.parent().and_then(Path::parent);
    let target = target.ok_or_else(|| Error::other("this program is not in a target directory"))?;
    Ok(target.join(PROFILE).join("ticketing-server"))
}

fn commit(root: &Path) -> String {
    let git = |arguments: &[&str]| {
        let output = Command::new("git").current_dir(root).args(arguments).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let Some(commit) = git(&["rev-parse", "--short", "HEAD"]) else { return "unknown".into() };
    match git(&["status", "--porcelain"]) {
        Some(changes) if changes.is_empty() => commit,
        _ => commit + "+",
    }
}

fn write_documents(report: &Report, root: &Path) -> io::Result<()> {
    let handbook = root.join("docs/src");
    document::update(&root.join("README.md"), &markdown::short(report))?;
    document::update(&handbook.join("performance.md"), &markdown::full(report))?;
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
        for wrong in ["--runs 0", "--seconds 0", "--update-docs", "--cluster --all", "x"] {
            assert!(parse(&format!("bench {wrong}")).is_err(), "{wrong}");
        }
    }
}
