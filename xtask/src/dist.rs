//! `cargo xtask dist`: builds and runs `packaging`, which makes the packages of a release.

use crate::TaskResult;
use crate::process::run_package;

/// Arguments of `dist`.
#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Options of `packaging`; `--help` lists them.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    run_package("ticketing-dist", &arguments.words.iter().map(String::as_str).collect::<Vec<_>>())
}
