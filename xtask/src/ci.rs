//! `cargo xtask ci`: runs checks of `.ci/run` in the work tree.

use crate::TaskResult;
use crate::process::{self, command};
use crate::root::repository;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Run the quick checks that don't build the product, such as formatting and links.
    #[arg(long = "static")]
    is_static: bool,
    /// Run the static checks, and those affected by your changes since BASE.
    ///
    /// Uncommitted and new files count too. BASE defaults to origin/main, or to main if there is
    /// no such remote branch.
    #[arg(long, value_name = "BASE", require_equals = true)]
    changed: Option<Option<String>>,
    /// Run only these checks, such as `format lints tidy` or `python`.
    names: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let mut runner = command(repository().join(".ci/run"));
    runner.arg("--here").args(arguments.is_static.then_some("--static"));
    if let Some(base) = &arguments.changed {
        runner.arg(base.as_ref().map_or("--changed".into(), |base| format!("--changed={base}")));
    }
    process::run(runner.args(&arguments.names))
}
