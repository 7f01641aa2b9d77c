//! `cargo xtask conformance`: tests all clients.

use crate::TaskResult;
use crate::chaos::released_servers;
use crate::process::run_package;

#[derive(clap::Args, Default)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Build the servers of all releases, and pass each as `--previous`. It must come first.
    #[arg(long)]
    released: bool,
    /// Options such as `--language NAME`, `--group NAME` and `--require-all`; see `--help`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) options: Vec<String>,
}

/// Compiles and runs the examples in the README of every client. Fails if a toolchain is missing.
pub(crate) fn run_examples() -> TaskResult {
    // Both clients for Python have the same README.
    run_with(&["--require-all", "--group", "readme", "--skip-language", "python-blocking"])
}

/// Tests every client, then all of them at the same time against real servers, also while leaders
/// are killed and servers restarted. Fails if a toolchain is missing.
pub(crate) fn run_all() -> TaskResult {
    let previous = released_servers()?.remove(0);
    let line = ["--line", "--holds", "18", "--previous", &previous];
    // `cargo xtask test --tools` has the scenarios of the Rust client.
    run_with(&["--require-all", "--skip-group", "readme", "--skip-language", "rust"])?;
    // This builds the one driver that is left.
    run_with(&["--language", "rust", "--group", "events"])?;
    let together: [&[&str]; 3] = [&["--names"], &["--live"], &line];
    together.iter().try_for_each(|options| run_with(&[*options, &["--no-build"]].concat()))
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let mut options = arguments.options.clone();
    if arguments.released {
        for server in released_servers()? {
            options.extend(["--previous".to_owned(), server]);
        }
    }
    run_with(&options.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Runs the conformance tests with the given options.
pub(crate) fn run_with(options: &[&str]) -> TaskResult {
    run_package("ticketing-conformance", options)
}
