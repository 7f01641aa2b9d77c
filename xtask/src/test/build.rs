//! Builds the test programs.

use super::Program;
use crate::process::{cargo, command, read_cargo};
use serde::Deserialize;
use std::path::{Path, PathBuf};

/// The slowest test targets, slowest first. They start first, so that none of them runs alone at
/// the end.
const SLOWEST: &[&str] =
    &["server", "ticketing_engine", "judge", "cli", "table", "ticketing-dist", "simulation"];
/// Test targets whose tests mostly wait for timeouts, and how many of them run at the same time.
const WAITING: &[(&str, &str)] = &[("server", "16"), ("cli", "6")];
/// Programs that some tests start, with the variable that tells them the path. Without it, they
/// would run cargo.
const STARTED_BY_TESTS: &[(&str, &str)] = &[
    ("ticketing-server", "CONFORMANCE_SERVER"),
    ("conformance-driver", "CONFORMANCE_RUST_DRIVER"),
    ("settings", "XTASK_SETTINGS"),
];

/// One line of cargo's output: something that it has built.
#[derive(Deserialize)]
struct Artifact {
    package_id: String,
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    executable: Option<PathBuf>,
}

#[derive(Deserialize)]
struct Target {
    name: String,
    kind: Vec<String>,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

/// Builds every test program of the workspace.
pub(super) fn build() -> Result<Vec<Program>, String> {
    let lines = read_cargo(&[
        "test",
        "--workspace",
        // It has no tests, and its dependencies take long to compile.
        "--exclude=ticketing-table-bench",
        "--locked",
        "--no-run",
        "--message-format=json-render-diagnostics",
    ])?;
    programs(&lines)
}

fn programs(lines: &str) -> Result<Vec<Program>, String> {
    let artifacts: Vec<Artifact> =
        lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let find = |name: &str| {
        let is_it = |artifact: &&Artifact| artifact.target.name == name && !artifact.profile.test;
        artifacts.iter().filter(is_it).find_map(|artifact| artifact.executable.clone())
    };
    let mut variables = Vec::new();
    for (name, variable) in STARTED_BY_TESTS {
        let path = find(name).ok_or_else(|| format!("cargo built no program `{name}`"))?;
        variables.push((*variable, path));
    }
    let mut tests: Vec<&Artifact> =
        artifacts.iter().filter(|artifact| artifact.profile.test).collect();
    tests.sort_by_key(|artifact| {
        SLOWEST.iter().position(|name| *name == artifact.target.name).unwrap_or(SLOWEST.len())
    });
    let mut programs = vec![documentation()];
    programs.extend(tests.into_iter().filter_map(program));
    for program in &mut programs {
        program.command.envs(variables.iter().map(|(name, path)| (name, path)));
    }
    Ok(programs)
}

/// Returns the examples in comments. Only cargo can build and run them.
fn documentation() -> Program {
    const WORDS: [&str; 5] =
        ["test", "--workspace", "--exclude=ticketing-table-bench", "--locked", "--doc"];
    let mut command = cargo();
    command.args(WORDS);
    let again = format!("cargo {}", WORDS.join(" "));
    Program { name: "examples in comments".into(), command, again }
}

fn program(artifact: &Artifact) -> Option<Program> {
    let executable = artifact.executable.as_ref()?;
    let package = package(&artifact.package_id);
    let name = &artifact.target.name;
    let target = match artifact.target.kind.first().map(String::as_str) {
        Some("lib" | "proc-macro") | None => "--lib".to_owned(),
        Some(kind) => format!("--{kind} {name}"),
    };
    // Tests expect the directory and the variable that `cargo test` gives them.
    let directory = artifact.manifest_path.parent().unwrap_or(Path::new("."));
    let mut command = command(executable);
    command.current_dir(directory).env("CARGO_MANIFEST_DIR", directory);
    if let Some((_, test_count)) = WAITING.iter().find(|(waiting, _)| waiting == name) {
        command.env("RUST_TEST_THREADS", test_count);
    }
    Some(Program {
        name: format!("{package} {target}"),
        command,
        again: format!("cargo test --package {package} {target}"),
    })
}

/// Returns the name in `path+file:///NAME#0.1.0` or `path+file:///x#NAME@0.1.0`.
fn package(id: &str) -> &str {
    let (path, rest) = id.split_once('#').unwrap_or((id, ""));
    match rest.split_once('@') {
        Some((name, _)) => name,
        None => path.rsplit('/').next().unwrap_or(path),
    }
}
