//! `cargo xtask chaos`: tests real processes that are killed, stopped, disconnected and replaced
//! under load.
//!
//! Most scenarios run a cluster on loopback, or in network namespaces to disconnect hosts. Clients
//! acquire and release locks all the time. A scenario fails as soon as a guarantee is violated.
//! At its end, Porcupine checks the history of all calls.
//!
//! The full run uses an optimised server and the documented times. The short run is for changes: it
//! has few rounds and a lighter load, uses a development build, and allows more time because the
//! machine may be busy or stand still. Both check the same invariants.

mod client;
mod clock;
mod cluster;
mod distance;
mod etcd;
mod history;
mod kept;
mod line;
mod measurement;
mod memory_limit;
mod mixed;
mod needs;
mod network;
mod past_clock;
mod probe;
mod programs;
mod released;
mod scenarios;
mod single;
mod stall;
mod status;
mod strangers;
mod subject;
mod switched;
mod tools;
mod vanished_host;
mod workload;

use crate::clock::now;
use clap::Parser;
use scenarios::Scenario;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Tests real cluster processes that are killed, stopped, disconnected and replaced under load.
#[derive(Parser)]
#[command(name = "cargo xtask chaos", bin_name = "cargo xtask chaos")]
struct Arguments {
    /// Run few rounds with a development build, and allow more time.
    #[arg(long)]
    short: bool,
    /// Test this server program instead of building one. `ticketing` has to be beside it.
    /// TICKETING_TEST_SERVER does the same. The released commits are not built either if
    /// TICKETING_TEST_RELEASED names a directory with `COMMIT/ticketing-server` for each.
    #[arg(long)]
    server: Option<PathBuf>,
    /// Rounds of each `recovery` and `single-crash` scenario [default: 50, with --short 1 and 3].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: Option<u16>,
    /// Measure the `recovery` scenarios and `single-crash-kill` on etcd too.
    #[arg(long)]
    etcd: bool,
    /// Test nothing, but print the path of the last release's server. It is built if need be.
    #[arg(long, exclusive = true)]
    print_released: bool,
    /// Run only the scenarios whose names contain this text, also those that `--short` omits.
    #[arg(default_value = "")]
    filter: String,
}

/// The parameters of the scenarios.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    /// Whether programs that have to be built are optimised.
    is_release: bool,
    /// Whether etcd gets the same faults.
    has_etcd: bool,
    /// Number of rounds.
    rounds: usize,
    /// Number of rounds if they are slow.
    slow_rounds: usize,
    /// Number of rounds if each takes 10 s or more.
    long_rounds: usize,
    /// Number of rounds in which all nodes crash.
    crash_rounds: usize,
    /// Of the crashes that can interrupt a start or a stop, one in so many is tried.
    crash_stride: usize,
    /// How long clients hold each lock. Recovery and disks are always tried under full load.
    hold: Duration,
    /// How long each hostile load lasts in a round.
    attack: Duration,
    /// Round trips between the nodes that are tried.
    round_trip_milliseconds: &'static [u64],
    /// Number of clients that attack a server, or come back after its restart.
    client_count: usize,
    /// Number of keys of a large server.
    key_count: u64,
    /// How long a process is suspended.
    suspension: Duration,
    /// How long response times are measured under one load.
    measurement: Duration,
    /// The share of requests that must be answered in time, in percent, and how much longer than
    /// on an idle server they may take.
    percentile: usize,
    delay: Duration,
    /// Memory limits of the servers that are attacked.
    memory_megabytes: &'static [u64],
    /// Fewer keys would be a waste of a small node. The code of a development build leaves less.
    small_key_count_min: u64,
    /// Factor for documented times.
    time_factor: u32,
    /// How long the machine may stand still during a measurement.
    stall: Duration,
}

const FULL: Plan = Plan {
    is_release: true,
    has_etcd: false,
    rounds: 30,
    slow_rounds: 20,
    long_rounds: 10,
    crash_rounds: 50,
    crash_stride: 1,
    hold: workload::HOLD,
    attack: Duration::from_secs(6),
    round_trip_milliseconds: &[2, 100],
    client_count: 1_000,
    key_count: 1_000_000,
    suspension: Duration::from_secs(10),
    measurement: Duration::from_secs(3),
    percentile: 99,
    delay: Duration::from_millis(1),
    memory_megabytes: &[64, 128, 400],
    small_key_count_min: 50_000,
    time_factor: 1,
    stall: Duration::ZERO,
};
const SHORT: Plan = Plan {
    is_release: false,
    has_etcd: false,
    rounds: 4,
    slow_rounds: 1,
    long_rounds: 1,
    crash_rounds: 1,
    crash_stride: 151,
    hold: Duration::from_millis(8),
    attack: Duration::from_millis(700),
    round_trip_milliseconds: &[100],
    client_count: 100,
    key_count: 20_000,
    suspension: Duration::from_secs(5),
    measurement: Duration::from_millis(400),
    percentile: 50,
    delay: Duration::from_millis(30),
    memory_megabytes: &[64],
    small_key_count_min: 35_000,
    time_factor: 2,
    stall: Duration::from_secs(2),
};

impl Plan {
    /// Returns the time limit for a documented time.
    fn limit(&self, documented: Duration) -> Duration {
        documented * self.time_factor + self.stall
    }
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let result = if arguments.print_released { released::print() } else { run(&arguments) };
    if let Err(message) = result {
        eprintln!("chaos: {message}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run(arguments: &Arguments) -> Result<(), String> {
    let mut plan = if arguments.short { SHORT } else { FULL };
    plan.crash_rounds = arguments.rounds.map_or(plan.crash_rounds, usize::from);
    plan.has_etcd = arguments.etcd;
    if plan.has_etcd && !tools::is_installed("etcd", "--version") {
        return Err("--etcd needs the program `etcd`, such as from Debian's etcd-server".into());
    }
    let lanes = choose(arguments)?;
    let server = programs::server(arguments.server.as_deref(), plan.is_release)?;
    let run_lane = |lane: &[Scenario]| -> Vec<_> {
        lane.iter().map(|it| (it.name.clone(), figures(it, &server, plan))).collect()
    };
    let mut results = run_lane(&lanes[0]);
    std::thread::scope(|scope| {
        let threads: Vec<_> =
            lanes[1..].iter().map(|lane| scope.spawn(|| run_lane(lane))).collect();
        results.extend(threads.into_iter().flat_map(|thread| thread.join().expect("no panic")));
    });
    let rows = scenarios::recovery_rows();
    let is_row = |name: &str| rows.iter().any(|scenario| scenario.name == name);
    for (index, (name, cells)) in results.iter().filter(|(name, _)| is_row(name)).enumerate() {
        if index == 0 {
            println!("\n{}", scenarios::recovery::table_head(plan));
        }
        println!("| {name} | {} |", cells.as_deref().unwrap_or("failed"));
    }
    let failed = results.iter().filter(|(_, figures)| figures.is_none());
    let failed: Vec<_> = failed.map(|(name, _)| name.as_str()).collect();
    if failed.is_empty() { Ok(()) } else { Err(format!("failed: {}", failed.join(", "))) }
}

/// Returns lanes of scenarios. The first lane has the machine for itself. Then the others run side
/// by side.
fn choose(arguments: &Arguments) -> Result<Vec<Vec<Scenario>>, String> {
    let is_chosen = |scenario: &Scenario| match arguments.filter.as_str() {
        "" => scenario.is_short || !arguments.short,
        filter => scenario.name.contains(filter),
    };
    let mut names = Vec::new();
    let mut chosen = |list: Vec<Scenario>| -> Vec<_> {
        names.extend(list.iter().map(|scenario| scenario.name.clone()));
        list.into_iter().filter(is_chosen).collect()
    };
    let mut first_rows = scenarios::recovery_rows();
    let last_rows = first_rows.split_off(first_rows.len().div_ceil(2));
    let lists = [scenarios::exclusive(), first_rows, last_rows, scenarios::storage()];
    let mut lanes = Vec::from(lists.map(&mut chosen));
    // Only the limits of the short run leave room for other work.
    if !arguments.short {
        lanes = vec![lanes.into_iter().flatten().collect()];
    }
    lanes.extend(chosen(scenarios::waiting()).into_iter().map(|scenario| vec![scenario]));
    if lanes.iter().all(Vec::is_empty) {
        return Err(format!("no scenario `{}`; there are {}", arguments.filter, names.join(", ")));
    }
    Ok(lanes)
}

/// Runs a scenario and prints its result. Returns `None` if it fails.
fn figures(scenario: &Scenario, server: &Path, plan: Plan) -> Option<String> {
    let Scenario { name, run, need, .. } = scenario;
    let begun = now();
    let result = match need.and_then(needs::Need::missing) {
        Some(missing) => needs::without(missing, needs::is_ci()),
        None => run(server, plan),
    };
    match &result {
        Ok(figures) => println!("{name} ({:.0?}): {figures}", begun.elapsed()),
        Err(error) => println!("{name}: FAILED: {error}"),
    }
    result.ok()
}
