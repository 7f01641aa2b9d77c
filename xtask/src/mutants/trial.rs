//! Builds a simulation, and runs one of its seeds at a time, or its scenarios.

use super::{copy, patch};
use crate::process::{cargo, command, read};
use crate::sim::{SEEDS_TEST, Simulation};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::mpsc;
use std::time::Duration;
use std::{fmt, io, thread};

/// Only an endless loop takes this long.
const TRIAL_TIME_MAX: Duration = Duration::from_secs(600);
/// Longer messages are cut in the report.
const MESSAGE_CHARACTER_COUNT_MAX: usize = 110;
/// These tests compare texts, which even a harmless change can alter, so they catch no mutant.
const TIMELINE_TESTS: &str = "simulation::timeline::";

/// The test program of a simulation.
pub(super) struct Program {
    simulation: &'static Simulation,
    path: PathBuf,
}

impl Program {
    pub(super) fn build(simulation: &'static Simulation, directory: &Path) -> Result<Self, String> {
        let mut build = cargo();
        build.current_dir(directory).args(["test", "--profile=sim", "--locked", "--no-run"]);
        build.args(["--target-dir", copy::TARGET, "--message-format=json-render-diagnostics"]);
        let path = read(build.args(simulation.target))?
            .lines()
            .filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok())
            .find_map(|artifact| artifact["executable"].as_str().map(PathBuf::from))
            .ok_or_else(|| format!("cargo built no simulation of the {}", simulation.name))?;
        Ok(Self { simulation, path })
    }

    pub(super) fn seed(&self, seed: u64) -> Trial<'_> {
        Trial { program: self, seed: Some(seed) }
    }

    pub(super) fn scenarios(&self) -> Trial<'_> {
        Trial { program: self, seed: None }
    }
}

/// One seed of a simulation, or all other tests of its program. They set up moments that are too
/// rare for random faults.
pub(super) struct Trial<'a> {
    program: &'a Program,
    seed: Option<u64>,
}

impl Trial<'_> {
    /// Returns the message with which the test fails, or `None` if it passes.
    pub(super) fn run(&self, mutant: Option<&str>) -> Result<Option<String>, String> {
        let output = self.output(mutant).map_err(|error| format!("{self}: {error}"))?;
        failure(&output).map_err(|error| format!("{self}: {error}"))
    }

    fn output(&self, mutant: Option<&str>) -> io::Result<String> {
        let mut command = command(&self.program.path);
        let seeds = format!("{}{SEEDS_TEST}", self.program.simulation.module);
        match self.seed {
            Some(seed) => command.args(["--exact", &seeds]).env("SEED", seed.to_string()),
            None => command.args([
                "--skip",
                &seeds,
                "--skip",
                TIMELINE_TESTS,
                self.program.simulation.scenarios,
            ]),
        };
        let mut child = command
            .env_remove("COUNT")
            .env_remove("TIMELINE")
            .env_remove("RUST_TEST_NOCAPTURE")
            .env(patch::VARIABLE, mutant.unwrap_or_default())
            .env("RUST_BACKTRACE", "0")
            .stdout(Stdio::piped())
            .spawn()?;
        let pipe = child.stdout.take().expect("is piped");
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || sender.send(io::read_to_string(pipe)));
        let output = receiver.recv_timeout(TRIAL_TIME_MAX);
        if output.is_err() {
            child.kill()?;
        }
        child.wait()?;
        output.map_err(|_| io::Error::other(format!("killed after {TRIAL_TIME_MAX:?}")))?
    }
}

impl fmt::Display for Trial<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.program.simulation.name;
        match self.seed {
            Some(seed) => write!(f, "{name} seed {seed}"),
            None => write!(f, "{name} scenarios"),
        }
    }
}

/// Finds the first panic in the output of tests. A program that was killed, or that ran no test,
/// says nothing about a mutant.
fn failure(output: &str) -> Result<Option<String>, String> {
    if output.contains("test result: ok.") && !output.contains("test result: ok. 0 passed") {
        return Ok(None);
    }
    let no_result = || format!("the test neither passed nor failed:\n{output}");
    let (_, panic) = output.split_once(" panicked at ").ok_or_else(no_result)?;
    let mut lines = panic.lines();
    let place = lines.next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let message = format!("{place} {}", lines.next().unwrap_or_default());
    Ok(Some(message.chars().take(MESSAGE_CHARACTER_COUNT_MAX).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_panic_catches_a_mutant() {
        let failed = "thread 't' panicked at a/b.rs:1:2:\ntwo holders\ntest result: FAILED.";
        assert_eq!(failure(failed), Ok(Some("b.rs:1:2: two holders".into())));
        assert_eq!(failure("test result: ok. 1 passed; 0 failed"), Ok(None));
        assert!(failure("test result: ok. 0 passed; 0 failed").is_err());
        assert!(failure("running 1 test").is_err());
    }
}
