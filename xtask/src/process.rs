//! Runs other programs in the root of the repository.

use crate::TaskResult;
use crate::root::repository;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

/// Names a folder with the programs of this workspace, if they have been built.
const PROGRAMS_VARIABLE: &str = "PROGRAMS";

/// Creates a command without cargo's variables for this package.
///
/// Some build scripts depend on these variables. They would run again, and cause rebuilds, each
/// time cargo is started from a program of another package.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    let prefixes = ["CARGO_MANIFEST_", "CARGO_PKG_"];
    for (name, _) in std::env::vars_os() {
        if prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command.current_dir(repository());
    command
}

/// Returns the cargo that started this program.
pub(crate) fn cargo() -> Command {
    command(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Returns the directory that cargo builds in, and that `cargo clean` removes.
pub(crate) fn target_directory() -> PathBuf {
    repository().join(std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// Returns the program of a package of this workspace. It is built first, if need be.
pub(crate) fn package(name: &str) -> Command {
    if let Some(folder) = std::env::var_os(PROGRAMS_VARIABLE) {
        return command(Path::new(&folder).join(name));
    }
    let mut cargo = cargo();
    cargo.args(["run", "--quiet", "--locked", "--package", name, "--"]);
    cargo
}

pub(crate) fn run_package(name: &str, arguments: &[&str]) -> TaskResult {
    run(package(name).args(arguments))
}

/// Shows a command and runs it.
pub(crate) fn run(command: &mut Command) -> TaskResult {
    let shown = shown(command);
    println!("$ {shown}");
    check(&shown, command.status().map_err(|error| format!("{shown}: {error}"))?)
}

pub(crate) fn run_cargo(arguments: &[&str]) -> TaskResult {
    run_cargo_with(arguments, &[])
}

pub(crate) fn run_cargo_with(arguments: &[&str], variables: &[(&str, &str)]) -> TaskResult {
    let settings: String =
        variables.iter().map(|(name, value)| format!("{name}={value:?} ")).collect();
    let shown = format!("{settings}cargo {}", arguments.join(" "));
    println!("$ {shown}");
    let status = cargo()
        .args(arguments)
        .envs(variables.iter().copied())
        .status()
        .map_err(|error| format!("{shown}: {error}"))?;
    check(&shown, status)
}

/// Runs `cargo` and returns its standard output. Its progress is shown.
pub(crate) fn read_cargo(arguments: &[&str]) -> Result<String, String> {
    println!("$ cargo {}", arguments.join(" "));
    read(cargo().args(arguments))
}

/// Runs a program and returns its standard output. Its errors are shown.
pub(crate) fn read(command: &mut Command) -> Result<String, String> {
    let shown = shown(command);
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| format!("{shown}: {error}"))?;
    check(&shown, output.status)?;
    String::from_utf8(output.stdout).map_err(|error| format!("{shown}: {error}"))
}

fn shown(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}

fn check(shown: &str, status: ExitStatus) -> TaskResult {
    if status.success() { Ok(()) } else { Err(format!("`{shown}` failed ({status})")) }
}

/// Returns a program's standard output, or `None` if it cannot be started or fails.
pub(crate) fn output(program: &str, arguments: &[&str]) -> Option<Vec<u8>> {
    let result = Command::new(program)
        .args(arguments)
        .current_dir(repository())
        .stderr(Stdio::null())
        .output()
        .ok()?;
    result.status.success().then_some(result.stdout)
}
