//! `cargo xtask chaos`: tests real processes that are killed, stopped, disconnected and replaced
//! under load.
//!
//! Most scenarios run a cluster on loopback, or in network namespaces to disconnect hosts. Clients
//! acquire and release locks all the time. A scenario fails as soon as a guarantee is violated.
//!
//! The full run uses an optimised server and the documented times. The short run is for changes: it
//! has few rounds, uses a development build, and allows more time because the machine may be busy
//! or stand still. Both check the same invariants.

mod client;
mod cluster;
mod distance;
mod measurement;
mod memory_limit;
mod network;
mod previous;
mod probe;
mod scenarios;
mod single;
mod stall;
mod status;
mod strangers;
mod vanished_host;
mod workload;

use crate::TaskResult;
use crate::clock::now;
use crate::process::run_cargo;
use scenarios::{SCENARIOS, Scenario, WAITING};
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Run few rounds with a development build, and allow more time.
    #[arg(long)]
    short: bool,
    /// Test this server program instead of building one. `ticketing` has to be beside it.
    #[arg(long)]
    server: Option<PathBuf>,
    /// Run only the scenarios whose names contain this text.
    #[arg(default_value = "")]
    filter: String,
}

/// The parameters of the scenarios.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    /// Number of rounds.
    rounds: usize,
    /// Number of rounds if they are slow.
    slow_rounds: usize,
    /// Number of rounds if each takes 10 s or more.
    long_rounds: usize,
    /// Number of rounds in which all nodes crash.
    crash_rounds: usize,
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
    rounds: 30,
    slow_rounds: 20,
    long_rounds: 10,
    crash_rounds: 50,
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
    rounds: 4,
    slow_rounds: 1,
    long_rounds: 1,
    crash_rounds: 1,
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

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let server = arguments.server.clone().map_or_else(|| build_programs(!arguments.short), Ok)?;
    let plan = if arguments.short { SHORT } else { FULL };
    let is_chosen = |scenario: &&Scenario| scenario.name.contains(&arguments.filter);
    let failure = |scenario: &Scenario| (!passes(scenario, &server, plan)).then_some(scenario.name);
    let mut failed: Vec<_> = SCENARIOS.iter().filter(is_chosen).filter_map(failure).collect();
    std::thread::scope(|scope| {
        let chosen = WAITING.iter().filter(is_chosen);
        let threads: Vec<_> = chosen.map(|scenario| scope.spawn(|| failure(scenario))).collect();
        failed.extend(threads.into_iter().filter_map(|thread| thread.join().expect("no panic")));
    });
    if failed.is_empty() { Ok(()) } else { Err(format!("chaos: failed: {}", failed.join(", "))) }
}

/// Runs a scenario and prints its result.
fn passes(scenario: &Scenario, server: &Path, plan: Plan) -> bool {
    let Scenario { name, run, needs_network } = scenario;
    if *needs_network && !network::is_available() {
        println!("{name}: skipped (needs root, `ip` and network namespaces)");
        return true;
    }
    let begun = now();
    let result = run(server, plan);
    match &result {
        Ok(figures) => println!("{name} ({:.0?}): {figures}", begun.elapsed()),
        Err(error) => println!("{name}: FAILED: {error}"),
    }
    result.is_ok()
}

pub(crate) fn run_short() -> TaskResult {
    run(&Arguments { short: true, server: None, filter: String::new() })
}

/// Builds the server of the previous version for development, and returns its path.
pub(crate) fn previous_server() -> Result<PathBuf, String> {
    previous::server(&build_programs(false)?)
}

/// Builds the server and the command line, and returns the path of the server.
fn build_programs(is_release: bool) -> Result<PathBuf, String> {
    let mut options =
        vec!["build", "--quiet", "--package", "ticketing-server", "--package", "ticketing-cli"];
    if is_release {
        options.push("--release");
    }
    run_cargo(&options)?;
    let executable =
        std::env::current_exe().map_err(|error| format!("path of this program: {error}"))?;
    let profiles = executable.parent().and_then(|profile| profile.parent());
    let profiles = profiles.ok_or("this program is not in a target directory")?;
    Ok(profiles.join(if is_release { "release" } else { "debug" }).join("ticketing-server"))
}
