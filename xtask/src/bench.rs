//! `cargo xtask bench`: builds the load generator with all optimisations and runs it.

use crate::TaskResult;
use crate::process::run_cargo;

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Options of the load generator; see `--help`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let mut options = vec!["run", "--quiet", "--release", "--package", "ticketing-benches", "--"];
    options.extend(arguments.options.iter().map(String::as_str));
    run_cargo(&options)
}
