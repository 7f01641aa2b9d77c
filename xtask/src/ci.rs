//! `cargo xtask ci`: runs checks of `.ci/run` in the work tree.

use crate::TaskResult;
use crate::process::{self, command};
use crate::root::repository;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Run only these checks, such as `format lints tidy` or `python`.
    names: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    process::run(command(repository().join(".ci/run")).arg("--here").args(&arguments.names))
}
