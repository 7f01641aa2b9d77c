//! `cargo xtask conformance`: tests all clients.

use crate::TaskResult;
use crate::chaos::released_server;
use crate::process;

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub(crate) struct Arguments {
    /// Build the last release's server, and pass it as `--previous`. It must come first.
    #[arg(long)]
    released: bool,
    /// A command such as `line`, and options such as `--language NAME`; see `--help`.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let mut options = arguments.options.clone();
    if arguments.released {
        options.extend(["--previous".to_owned(), released_server()?]);
    }
    let mut command = process::package("ticketing-conformance");

    // The command that starts someone's own driver may contain relative paths.
    if options.iter().any(|option| option == "client") {
        command.current_dir(".");
    }
    process::run(command.args(options))
}
