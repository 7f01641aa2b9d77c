//! `cargo xtask chaos`: builds and runs `tests/chaos`, the tests of processes under faults.

use crate::TaskResult;
use crate::process::{package, read, run_package};

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Options of `ticketing-chaos`; `--help` lists them.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    run_package("ticketing-chaos", &arguments.words.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Returns the path of the last release's server. Builds it if need be.
pub(crate) fn released_server() -> Result<String, String> {
    Ok(read(package("ticketing-chaos").arg("--print-released"))?.trim_end().to_owned())
}
