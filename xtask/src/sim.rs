//! `cargo xtask sim`: simulates clusters with random faults in virtual time.

use crate::TaskResult;
use crate::process::{read_cargo, run_cargo_with};

/// Number of seeds that a change must pass.
pub(crate) const SEED_COUNT: u64 = 500;

/// The test of each simulation that runs seeds. Its other tests are directed scenarios.
pub(crate) const SEEDS_TEST: &str = "seeds_keep_every_invariant";

pub(crate) struct Simulation {
    pub(crate) name: &'static str,
    /// Cargo's options for its test program.
    pub(crate) target: [&'static str; 2],
    /// The beginning of the names of its tests.
    pub(crate) module: &'static str,
    /// What the names of the tests contain that may catch a mutant.
    pub(crate) scenarios: &'static str,
}

/// The log with a minimal state machine, the replicated engine, and the durable single server.
pub(crate) const SIMULATIONS: [Simulation; 3] = [
    Simulation {
        name: "log",
        target: ["--package=ticketing-raft-log", "--test=simulation"],
        module: "",
        scenarios: "",
    },
    Simulation {
        name: "cluster",
        target: ["--package=ticketing-engine", "--lib"],
        module: "cluster::simulation::",
        scenarios: "cluster::",
    },
    Simulation {
        name: "single",
        target: ["--package=ticketing-engine", "--lib"],
        module: "cluster::simulation::single::",
        scenarios: "cluster::",
    },
];

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Run only this seed, and print a timeline of its faults, events and clients' outcomes.
    #[arg(long, conflicts_with = "count")]
    seed: Option<u64>,
    /// Run this many seeds, starting from 0. Fewer than the default run without optimisation.
    #[arg(long, default_value_t = SEED_COUNT)]
    count: u64,
    /// Print how many seeds reach each marked branch of the cluster's code, and fail if none does.
    /// The rarest branches need a few thousand seeds.
    #[arg(long, conflicts_with = "seed")]
    marks: bool,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let number = arguments.seed.unwrap_or(arguments.count).to_string();
    let variables: &[(&str, &str)] = match arguments.seed {
        Some(_) => &[("SEED", &number), ("TIMELINE", "1")],
        None if arguments.marks => &[("COUNT", &number), ("MARKS", "1")],
        None => &[("COUNT", &number)],
    };
    // For few seeds, the optimised build takes longer than it saves.
    let is_long = arguments.seed.is_none() && arguments.count >= SEED_COUNT;
    for Simulation { target: [package, target], module, .. } in SIMULATIONS {
        let test = format!("{module}{SEEDS_TEST}");
        let mut words = vec!["test", target, "--locked", "--quiet", &test];
        // A short run selects no package, so that it reuses the build of `cargo test`.
        if is_long {
            words.extend(["--profile=sim", package]);
        }
        // Cargo passes if no test has the name.
        if !read_cargo(&[&words[..], &["--", "--list"]].concat())?.contains(&test) {
            return Err(format!("{package} has no test {test}; update `SIMULATIONS`"));
        }
        run_cargo_with(&words, variables)?;
    }
    Ok(())
}
