//! The `ticketing` command line: runs a command while holding a lock, or measures a round trip.
//!
//! It is a library so that manual pages and completions can be generated from [`definition`].
//!
//! ```
//! let words = ["ticketing", "lock", "--wait", "5s", "order-1234", "--", "./pay.sh"];
//! let arguments = ticketing_cli::definition().try_get_matches_from(words)?;
//! let (command, options) = arguments.subcommand().expect("a command");
//! assert_eq!(command, "lock");
//! assert_eq!(options.get_one::<String>("keys").expect("a key"), "order-1234");
//! # Ok::<(), clap::Error>(())
//! ```

// These macros panic if writing fails. See messages.rs.
#![deny(clippy::print_stderr, clippy::print_stdout)]

#[cfg(not(unix))]
compile_error!("the command line needs Unix; the client library, ticketing-client, does not");

mod args;
mod clock;
mod duration;
mod exit;
mod group;
mod lock;
mod messages;
mod ping;
mod settings;
mod signals;
mod supervise;
mod sys;

use args::{Arguments, Command};
use clap::{CommandFactory, Parser};
use messages::{Messages, say_now};
use std::process::ExitCode;
use tokio::runtime::Builder;

/// Returns the definition of all commands and flags.
pub fn definition() -> clap::Command {
    Arguments::command()
}

/// Runs the program. It must be called before any thread is started.
pub fn main() -> ExitCode {
    // New threads inherit the signal mask.
    sys::expect_children();
    let messages = match Messages::start() {
        Ok(messages) => messages,
        Err(error) => {
            say_now(format_args!("cannot start a thread: {error}; raise the limit of processes"));
            return exit::INTERNAL.into();
        }
    };
    let code = run(&messages);
    messages.finish();
    code
}

fn run(messages: &Messages) -> ExitCode {
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(error) if error.use_stderr() => {
            let text = error.render().to_string();
            // Without arguments, the text is the help.
            messages.write(text.replacen("error: ", "ticketing: ", 1));
            return exit::USAGE.into();
        }
        Err(help_or_version) => {
            let _ = help_or_version.print();
            return ExitCode::SUCCESS;
        }
    };
    let runtime = match Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            messages.say(format_args!("cannot start: {error}; raise the limit of open files"));
            return exit::INTERNAL.into();
        }
    };
    let outcome = runtime.block_on(async {
        match arguments.command {
            Command::Lock(lock) => lock::run(lock, messages).await,
            Command::Ping(ping) => ping::run(ping).await,
        }
    });
    // Do not wait for a pending host name lookup.
    runtime.shutdown_background();
    outcome.unwrap_or_else(|failure| {
        messages.say(failure.problem);
        failure.code.into()
    })
}

/// The examples of the client's released READMEs compile. They are here because the client's
/// published package has no files from outside its folder.
#[cfg(doctest)]
#[doc = include_str!("../../../compatibility/examples/37c7201.md")]
#[doc = include_str!("../../../compatibility/examples/672a9c0.md")]
struct ReleasedExamples;
