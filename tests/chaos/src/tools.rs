//! Runs tools, such as cargo and git, in the root of the repository.

use std::ffi::OsStr;
use std::process::{Command, Stdio};

const REPOSITORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Runs a tool until it ends. Its output goes to standard error.
pub(crate) fn run(program: impl AsRef<OsStr>, arguments: &[&str]) -> Result<(), String> {
    let shown = format!("{} {}", program.as_ref().display(), arguments.join(" "));
    eprintln!("$ {shown}");
    let mut command = Command::new(program);
    // Some build scripts depend on cargo's variables for this package, and would run again.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_MANIFEST_") || text.starts_with("CARGO_PKG_") {
            command.env_remove(name);
        }
    }
    command.args(arguments).current_dir(REPOSITORY).stdin(Stdio::null()).stdout(std::io::stderr());
    let status = command.status().map_err(|error| format!("{shown}: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("`{shown}` failed ({status})")) }
}

/// Runs the cargo that started this program.
pub(crate) fn run_cargo(arguments: &[&str]) -> Result<(), String> {
    run(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()), arguments)
}

/// Returns whether a tool is installed, by asking for its version with this argument.
pub(crate) fn is_installed(program: &str, argument: &str) -> bool {
    Command::new(program).arg(argument).output().is_ok_and(|output| output.status.success())
}
