//! `cargo xtask test`: the tests of the product, or of the tools. They need only Rust.
//!
//! `cargo test` runs one test program after another, and most of them mostly wait. So cargo only
//! builds the programs, and several of them run at the same time.

mod build;
mod outcome;
mod progress;
mod run;

use crate::TaskResult;
use outcome::Outcome;
use progress::Progress;
use std::collections::VecDeque;
use std::fmt::Write;
use std::io;
use std::sync::{Mutex, PoisonError};
use std::thread;

/// How many test programs run at the same time.
const PROGRAM_COUNT_AT_ONCE: usize = 4;

/// The arguments of `cargo xtask test`.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    /// Test the tools instead of the product: the conformance suite, which also runs against the
    /// Rust client, the load generator, the packer of releases, these tasks, and the examples in
    /// comments.
    #[arg(long)]
    pub(crate) tools: bool,
}

/// A part of the workspace. Every test program is in one of them.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Product,
    Tools,
}

/// A test program that has been built.
struct Program {
    /// As cargo names it: package and target.
    name: String,
    command: std::process::Command,
    /// The command that runs it again.
    again: String,
}

/// A test program that has ended.
struct Ended {
    again: String,
    outcome: Outcome,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let programs = build::build(if arguments.tools { Part::Tools } else { Part::Product })?;
    let progress = Progress::start(programs.len());
    let ended = run_all(programs, &progress).map_err(|error| format!("the tests: {error}"))?;
    progress.finish();
    let summary = summary(&ended);
    if ended.iter().all(|program| program.outcome.is_good()) {
        println!("{summary}");
        return Ok(());
    }
    Err(summary)
}

/// Runs every program. They start in the given order.
fn run_all(programs: Vec<Program>, progress: &Progress) -> io::Result<Vec<Ended>> {
    let queue = Mutex::new(VecDeque::from(programs));
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
    let work = || -> io::Result<Vec<Ended>> {
        let mut ended = Vec::new();
        while let Some(program) = next() {
            ended.push(run::run(program, progress)?);
        }
        Ok(ended)
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..PROGRAM_COUNT_AT_ONCE).map(|_| scope.spawn(work)).collect();
        let mut ended = Vec::new();
        for worker in workers {
            ended.extend(worker.join().map_err(|_| io::Error::other("a worker panicked"))??);
        }
        Ok(ended)
    })
}

/// Returns what failed, with the commands that run it again, and the counts in the last line.
fn summary(ended: &[Ended]) -> String {
    let mut text = String::new();
    let failed = ended.iter().filter(|program| !program.outcome.is_good());
    for Ended { again, outcome } in failed {
        if text.is_empty() {
            text += "these tests failed. The line below each name runs it again:\n";
        }
        for name in &outcome.failures {
            let _ = write!(text, "\n  {name}\n    {again} '{name}'\n");
        }
        if outcome.failures.is_empty() {
            let _ = write!(text, "\n  (the test program ended before its tests)\n    {again}\n");
        }
    }
    if !text.is_empty() {
        text.push('\n');
    }
    let sum = |count: fn(&Outcome) -> usize| -> usize {
        ended.iter().map(|program| count(&program.outcome)).sum()
    };
    let _ = write!(
        text,
        "{} passed, {} failed, {} skipped",
        sum(|outcome| outcome.passed),
        sum(Outcome::failed),
        sum(|outcome| outcome.ignored)
    );
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    fn program(name: &str, script: &str) -> Program {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Program { name: name.into(), command, again: format!("cargo test --test {name}") }
    }

    fn judged(scripts: &[&str]) -> (bool, String) {
        let programs = scripts.iter().map(|script| program("p", script)).collect();
        let ended = run_all(programs, &Progress::start(scripts.len())).expect("sh starts");
        (ended.iter().all(|program| program.outcome.is_good()), summary(&ended))
    }

    #[test]
    fn passed_tests_are_counted() {
        let script = "echo 'test result: ok. 2 passed; 0 failed; 1 ignored; 0 measured; 0 f'";
        let (is_good, summary) = judged(&[script; 7]);
        assert!(is_good);
        assert_eq!(summary, "14 passed, 0 failed, 7 skipped");
    }

    #[test]
    fn failed_tests_are_named_with_the_command_that_runs_them_again() {
        let failing = "printf 'failures:\n    a::b\n\n'; \
                       echo 'test result: FAILED. 2 passed; 1 failed; 0 ignored; 0 m'; exit 101";
        let (is_good, summary) = judged(&[failing, "exit 0", "kill -9 $$"]);
        assert!(!is_good);
        assert!(summary.contains("\n  a::b\n    cargo test --test p 'a::b'\n"), "{summary}");
        assert!(summary.contains("before its tests)\n    cargo test --test p\n"), "{summary}");
        assert!(summary.ends_with("\n2 passed, 3 failed, 0 skipped"), "{summary}");
    }
}
