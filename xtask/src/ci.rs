//! `cargo xtask ci`: all checks that a change must pass, fast ones first.

use crate::clock::now;
use crate::process::{self, command, output, run_cargo, run_cargo_with, target_directory};
use crate::{
    TaskResult, chaos, conformance, docs, fuzz_smoke, manifests, sim, test, tidy, vectors,
};
use clap::builder::PossibleValuesParser;

/// Seconds per fuzz target: enough to see that it works.
const FUZZ_SECONDS: u32 = 3;
/// The first release of the oldest Rust that the manifests promise.
const OLDEST_RUST: &str = concat!(env!("CARGO_PKG_RUST_VERSION"), ".0");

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
type Check = (&'static str, fn() -> Result<Outcome, String>);

/// How a check has ended, if it has not failed.
enum Outcome {
    Passed,
    /// Contains what is missing, and the remedy.
    Skipped(String),
}

fn passed(result: TaskResult) -> Result<Outcome, String> {
    result.map(|()| Outcome::Passed)
}

const CHECKS: &[Check] = &[
    ("format", || passed(format())),
    ("tidy", || passed(tidy::run())),
    ("vectors", || passed(vectors::run(&vectors::Arguments { check: true }))),
    ("documents", || passed(docs::run(&docs::Arguments { check: true, run: None }))),
    ("manifests", || passed(manifests::run(&manifests::Arguments { check: true }))),
    ("licences", deny),
    ("lints", || passed(lint())),
    ("comments", || passed(lint_comments())),
    ("oldest-rust", oldest_rust),
    ("fuzzing", || passed(fuzz_smoke::run(&fuzz_smoke::Arguments { seconds: FUZZ_SECONDS }))),
    ("first-release", || passed(chaos::released_servers().map(drop))),
    ("examples", || passed(conformance::run_examples())),
    ("clients", || passed(conformance::run_all())),
    ("simulations", || passed(sim::run_all())),
    ("chaos", || passed(chaos::run(&chaos::Arguments { words: vec!["--short".into()] }))),
    ("tests", || passed(test::run(&test::Arguments { tools: false, name: None }))),
    ("tools", || passed(test::run(&test::Arguments { tools: true, name: None }))),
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
    let chosen: Vec<_> = CHECKS.iter().copied().filter(is_chosen).collect();
    let is_ci = std::env::var_os("CI").is_some_and(|value| value == "true");
    run_all(&chosen, is_ci).map(|count| println!("{count}"))
}

/// Returns the count of the results. In CI, a check that cannot run has failed.
fn run_all(checks: &[Check], is_ci: bool) -> Result<String, String> {
    if checks.is_empty() {
        return Err("no check is left; name one that `--skip` does not".into());
    }
    let start = now();
    let (mut passed, mut skipped, mut failed) = (0, 0, Vec::new());
    for (name, check) in checks {
        println!("\n== {name} ({} s)", start.elapsed().as_secs());
        match check() {
            Ok(Outcome::Passed) => passed += 1,
            Ok(Outcome::Skipped(why)) if !is_ci => {
                println!("{name}: skipped: {why}");
                skipped += 1;
            }
            Ok(Outcome::Skipped(message)) | Err(message) => {
                eprintln!("{name}: {message}");
                failed.push(*name);
            }
        }
    }
    println!("\n== done ({} s)", start.elapsed().as_secs());
    let count = format!("{passed} passed, {} failed, {skipped} skipped", failed.len());
    if failed.is_empty() {
        return Ok(count);
    }
    Err(format!("these checks failed: {}\n{count}", failed.join(", ")))
}

fn format() -> TaskResult {
    run_cargo(&["fmt", "--all", "--check"])?;
    run_cargo(&["fmt", "--manifest-path", "fuzz/Cargo.toml", "--check"])
}

fn lint() -> TaskResult {
    let arguments = ["clippy", "--workspace", "--all-targets", "--locked", "--quiet"];
    run_cargo(&[&arguments[..], &["--", "-D", "warnings"]].concat())
}

/// Checks the documentation comments of every crate, such as their links.
fn lint_comments() -> TaskResult {
    run_cargo_with(
        &["doc", "--workspace", "--no-deps", "--locked", "--quiet"],
        &[("RUSTDOCFLAGS", "-D warnings")],
    )
}

/// Checks that the oldest Rust accepts the server, the command line and the client.
fn oldest_rust() -> Result<Outcome, String> {
    let toolchain = format!("+{OLDEST_RUST}");
    if output("rustc", &[&toolchain, "--version"]).is_none() {
        let why = format!("Rust {OLDEST_RUST} is missing; `.ci/install/rust.sh` installs it");
        return Ok(Outcome::Skipped(why));
    }
    let mut check = command("cargo");
    check.args([&toolchain, "check", "--locked", "--quiet", "--target-dir"]);
    passed(process::run(check.arg(target_directory().join("oldest-rust")).env_remove("CARGO")))
}

/// Checks licences, banned crates and sources. Advisories need the network, so `.ci/nightly`
/// checks them.
fn deny() -> Result<Outcome, String> {
    if output("cargo-deny", &["--version"]).is_none() {
        let why = "cargo-deny is missing; `.ci/install/cargo-deny.sh` installs it";
        return Ok(Outcome::Skipped(why.into()));
    }
    // `cargo deny` needs the manifests of all dependencies, including those for tests and other
    // platforms.
    run_cargo(&["fetch", "--locked", "--quiet"])?;
    passed(run_cargo(&["deny", "--offline", "check", "licenses", "bans", "sources"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: Check = ("good", || Ok(Outcome::Passed));

    #[test]
    fn a_failure_is_named_and_the_other_checks_still_run() {
        let checks = [GOOD, ("bad", || Err("broken".to_owned())), GOOD];
        let message = run_all(&checks, false).expect_err("one failed");
        assert_eq!(message, "these checks failed: bad\n2 passed, 1 failed, 0 skipped");
    }

    #[test]
    fn a_check_that_cannot_run_is_skipped_and_fails_in_ci() {
        let checks = [GOOD, ("absent", || Ok(Outcome::Skipped("no tool".to_owned())))];
        assert_eq!(run_all(&checks, false).as_deref(), Ok("1 passed, 0 failed, 1 skipped"));
        let message = run_all(&checks, true).expect_err("nothing is skipped");
        assert_eq!(message, "these checks failed: absent\n1 passed, 1 failed, 0 skipped");
    }

    #[test]
    fn a_run_without_a_check_fails() {
        assert!(run_all(&[], false).is_err());
    }
}
