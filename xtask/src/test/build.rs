//! Builds the test programs.

use super::{Part, Program};
use crate::process::{cargo, command, read};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The packages that test, measure and pack the product.
const TOOLS: [&str; 3] = ["ticketing-benches", "ticketing-conformance", "ticketing-dist"];
/// The kinds of test targets of the product. The tools have the others: programs such as this one,
/// examples, and the examples in comments.
const PRODUCT_KINDS: [&str; 2] = ["lib", "test"];
/// Keeping incremental state adds a sixth to the first build of our crates. `CARGO_INCREMENTAL=1`
/// overrides this variable.
const INCREMENTAL_VARIABLE: &str = "CARGO_PROFILE_DEV_INCREMENTAL";
/// The slowest test targets, slowest first. They start first, so that none of them runs alone at
/// the end.
const SLOWEST: &[&str] =
    &["server", "ticketing_engine", "judge", "cli", "table", "ticketing-dist", "simulation"];
/// Test targets whose tests mostly wait for timeouts, and how many of them run at the same time.
const WAITING: &[(&str, &str)] = &[("server", "16"), ("cli", "6")];
/// Programs that tests of the tools start, with the variable that tells them the path. Without it,
/// they would run cargo.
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

/// Builds the test programs of one part of the workspace.
pub(super) fn build(part: Part) -> Result<Vec<Program>, String> {
    let mut words = cargo_test(part);
    words.extend(["--no-run", "--message-format=json-render-diagnostics"]);
    println!("$ {INCREMENTAL_VARIABLE}=false cargo {}", words.join(" "));
    programs(&read(&mut compiler(&words))?, part)
}

fn compiler(words: &[&str]) -> Command {
    let mut command = cargo();
    command.args(words).env(INCREMENTAL_VARIABLE, "false");
    command
}

/// Returns the first words for cargo. The tools are built with the whole workspace: alone, they
/// would have other features, and the product would be compiled again.
fn cargo_test(part: Part) -> Vec<&'static str> {
    // That benchmark has no tests, and its dependencies take long to compile.
    let mut words = vec!["test", "--locked", "--workspace", "--exclude=ticketing-table-bench"];
    if part == Part::Product {
        words.extend(TOOLS.into_iter().flat_map(|tool| ["--exclude", tool]));
        words.extend(["--lib", "--test=*"]);
    }
    words
}

fn part_of(artifact: &Artifact) -> Part {
    let has_kind = artifact.target.kind.iter().any(|kind| PRODUCT_KINDS.contains(&kind.as_str()));
    let is_tool = TOOLS.contains(&package(&artifact.package_id));
    if has_kind && !is_tool { Part::Product } else { Part::Tools }
}

fn programs(lines: &str, part: Part) -> Result<Vec<Program>, String> {
    let artifacts: Vec<Artifact> =
        lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
    let mut tests: Vec<&Artifact> =
        artifacts.iter().filter(|it| it.profile.test && part_of(it) == part).collect();
    if tests.is_empty() {
        return Err("cargo built no test program".into());
    }
    tests.sort_by_key(|artifact| {
        SLOWEST.iter().position(|name| *name == artifact.target.name).unwrap_or(SLOWEST.len())
    });
    let mut programs: Vec<Program> = tests.into_iter().filter_map(program).collect();
    if part == Part::Tools {
        programs.insert(0, documentation());
        for (name, variable) in STARTED_BY_TESTS {
            let path = executable(&artifacts, name)?;
            for program in &mut programs {
                program.command.env(variable, path);
            }
        }
    }
    Ok(programs)
}

fn executable<'a>(artifacts: &'a [Artifact], name: &str) -> Result<&'a Path, String> {
    let is_it = |artifact: &&Artifact| artifact.target.name == name && !artifact.profile.test;
    let path = artifacts.iter().filter(is_it).find_map(|artifact| artifact.executable.as_deref());
    path.ok_or_else(|| format!("cargo built no program `{name}`"))
}

/// Returns the examples in comments. Only cargo can build and run them.
fn documentation() -> Program {
    let mut words = cargo_test(Part::Tools);
    words.push("--doc");
    let command = compiler(&words);
    let again = format!("{INCREMENTAL_VARIABLE}=false cargo {}", words.join(" "));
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

#[cfg(test)]
mod tests {
    use super::*;

    fn line(package: &str, kind: &str, name: &str, is_test: bool) -> String {
        let artifact = serde_json::json!({
            "package_id": format!("path+file:///x#{package}@0.1.0"),
            "manifest_path": "/x/Cargo.toml",
            "target": { "name": name, "kind": [kind] },
            "profile": { "test": is_test },
            "executable": format!("/x/{name}"),
        });
        format!("{artifact}\n")
    }

    #[test]
    fn each_part_has_its_own_test_programs() {
        let mut lines = String::new();
        lines.extend(STARTED_BY_TESTS.iter().map(|(name, _)| line("any", "bin", name, false)));
        assert!(programs(&lines, Part::Tools).is_err());
        lines += &line("ticketing-conformance", "test", "judge", true);
        lines.extend(["lib", "test", "bin"].map(|kind| line("new", kind, "first", true)));
        let names = |part| -> Vec<String> {
            let programs = programs(&lines, part).expect("programs");
            programs.into_iter().map(|program| program.name).collect()
        };
        assert_eq!(names(Part::Product), ["new --lib", "new --test first"]);
        assert_eq!(
            names(Part::Tools),
            ["examples in comments", "ticketing-conformance --test judge", "new --bin first"]
        );
    }
}
