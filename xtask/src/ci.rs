//! `cargo xtask ci`: all checks that a change must pass, fast ones first.

use crate::clock::now;
use crate::process::{output, run_cargo, run_cargo_with};
use crate::{
    TaskResult, chaos, conformance, docs, fuzz_smoke, manifests, sim, test, tidy, vectors,
};
use clap::builder::PossibleValuesParser;

/// Seconds per fuzz target: enough to see that it works.
const FUZZ_SECONDS: u32 = 10;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Run only these checks.
    #[arg(value_parser = names())]
    only: Vec<String>,
    /// Run all checks except these.
    #[arg(long, value_name = "CHECK", num_args = 1.., value_parser = names())]
    skip: Vec<String>,
}

/// The name of a check, and its function.
type Check = (&'static str, fn() -> TaskResult);

const CHECKS: &[Check] = &[
    ("format", format),
    ("tidy", tidy::run),
    ("vectors", || vectors::run(&vectors::Arguments { check: true })),
    ("documents", || docs::run(&docs::Arguments { check: true, run: None })),
    ("manifests", || manifests::run(&manifests::Arguments { check: true })),
    ("licences", deny),
    ("lints", lint),
    ("fuzzing", || fuzz_smoke::run(&fuzz_smoke::Arguments { seconds: FUZZ_SECONDS })),
    ("clients", conformance::run_all),
    ("simulations", sim::run_all),
    ("chaos", chaos::run_short),
    ("tests", test::run),
];

fn names() -> PossibleValuesParser {
    PossibleValuesParser::new(CHECKS.iter().map(|(name, _)| name))
}

/// Runs the command. It goes on after a failure, and names every check that failed at the end.
pub(crate) fn run(Arguments { only, skip }: &Arguments) -> TaskResult {
    let is_chosen = |(name, _): &Check| {
        let is_in = |names: &[String]| names.iter().any(|other| other == name);
        (only.is_empty() || is_in(only)) && !is_in(skip)
    };
    run_all(&CHECKS.iter().copied().filter(is_chosen).collect::<Vec<_>>())
}

fn run_all(checks: &[Check]) -> TaskResult {
    let start = now();
    let mut failed = Vec::new();
    for (name, check) in checks {
        println!("\n== {name} ({} s)", start.elapsed().as_secs());
        if let Err(message) = check() {
            eprintln!("{name}: {message}");
            failed.push(*name);
        }
    }
    println!("\n== done ({} s)", start.elapsed().as_secs());
    let count = format!("{} passed, {} failed", checks.len() - failed.len(), failed.len());
    if failed.is_empty() {
        println!("{count}");
        return Ok(());
    }
    Err(format!("these checks failed: {}\n{count}", failed.join(", ")))
}

fn format() -> TaskResult {
    run_cargo(&["fmt", "--all", "--check"])?;
    run_cargo(&["fmt", "--manifest-path", "fuzz/Cargo.toml", "--check"])
}

/// Checks the code and its documentation.
fn lint() -> TaskResult {
    let arguments = ["clippy", "--workspace", "--all-targets", "--locked", "--quiet"];
    run_cargo(&[&arguments[..], &["--", "-D", "warnings"]].concat())?;
    run_cargo_with(
        &["doc", "--workspace", "--no-deps", "--locked", "--quiet"],
        &[("RUSTDOCFLAGS", "-D warnings")],
    )
}

/// Checks licences, banned crates and sources. Advisories need the network, so they are checked
/// before a release.
fn deny() -> TaskResult {
    if output("cargo-deny", &["--version"]).is_none() {
        return Err("cargo-deny is not installed; `.ci/run` shows how to install it".into());
    }
    // `cargo deny` needs the manifests of all dependencies, including those for tests and other
    // platforms.
    run_cargo(&["fetch", "--locked", "--quiet"])?;
    run_cargo(&["deny", "--offline", "check", "licenses", "bans", "sources"])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_named_and_the_other_checks_still_run() {
        let checks: [Check; 3] =
            [("a", || Ok(())), ("b", || Err("broken".to_owned())), ("c", || Ok(()))];
        let message = run_all(&checks).expect_err("one failed");
        assert_eq!(message, "these checks failed: b\n2 passed, 1 failed");
        assert_eq!(run_all(&checks[..1]), Ok(()));
    }
}
