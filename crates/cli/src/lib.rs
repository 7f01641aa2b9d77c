//! The `ticketing` command line: runs a command while holding a lock, or measures a round trip.
//!
//! It is a library so that manual pages and completions can be generated from [`definition`].
//!
//! ```
//! # ticketing_test_models::reset_surroundings!();
//! let words = ["ticketing", "lock", "--wait", "5s", "order-1234", "--", "./pay.sh"];
//! let arguments = ticketing_cli::definition().try_get_matches_from(words)?;
//! let (command, options) = arguments.subcommand().expect("a command");
//! assert_eq!(command, "lock");
//! assert_eq!(options.get_one::<String>("keys").expect("a key"), "order-1234");
//! # Ok::<(), clap::Error>(())
//! ```

// `print!` and `eprint!` panic if writing fails. See messages.rs.
#![deny(clippy::print_stderr, clippy::print_stdout)]
#![deny(unsafe_code)]

mod addresses;
mod args;
mod clock;
#[cfg(unix)]
mod descendants;
mod duration;
mod exit;
#[cfg(unix)]
mod front;
mod lock;
mod messages;
mod minimum_hold;
mod ping;
#[cfg(unix)]
mod processes;
mod progress;
mod replicas;
mod settings;
#[cfg(unix)]
mod signals;
mod supervise;
#[cfg(unix)]
#[expect(unsafe_code, reason = "it makes the system calls")]
mod sys;
#[cfg(unix)]
mod terminal;
mod terms;
mod usage;
#[cfg(windows)]
#[expect(unsafe_code, reason = "it makes the system calls")]
mod windows;

use args::{Arguments, Command};
use clap::CommandFactory;
use front::{Keeper, Role};
use messages::{Messages, say_now};
use std::process::ExitCode;
use tokio::runtime::Builder;
#[cfg(windows)]
use windows::{front, processes, signals, sys};

/// Returns the definition of all commands and flags.
pub fn definition() -> clap::Command {
    Arguments::command()
}

/// Runs the program. It must be called before any thread is started.
pub fn main() -> ExitCode {
    // Unblock SIGCHLD before starting any thread, because threads inherit the signal mask.
    sys::expect_children();

    let arguments = Arguments::read();
    let role = match &arguments {
        Ok(Arguments { command: Command::Lock(_) }) => front::split(),
        _ => Ok(Role::Alone),
    };
    let keeper = match role {
        Ok(Role::Alone) => None,
        Ok(Role::Front(front)) => return front.run(),
        Ok(Role::Keeper(keeper)) => Some(keeper),
        Err(error) => {
            let remedy = "raise the process and open file limits";
            say_now(format_args!("cannot start a process: {error}; {remedy}"));
            return exit::INTERNAL.into();
        }
    };

    let messages = match Messages::start() {
        Ok(messages) => messages,
        Err(error) => {
            say_now(format_args!("cannot start a thread: {error}; raise the process limit"));
            return exit::INTERNAL.into();
        }
    };

    let code = run(arguments, keeper, &messages);
    messages.finish();
    code
}

fn run(
    arguments: Result<Arguments, clap::Error>,
    keeper: Option<Keeper>,
    messages: &Messages,
) -> ExitCode {
    let arguments = match arguments {
        Ok(arguments) => arguments,
        Err(error) if error.use_stderr() => {
            messages.write(usage::explain(error));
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
            messages.say(format_args!("cannot start: {error}; raise the open file limit"));
            return exit::INTERNAL.into();
        }
    };

    let outcome = runtime.block_on(async {
        match arguments.command {
            Command::Lock(lock) => lock::run(lock, keeper, messages).await,
            Command::Ping(ping) => ping::run(ping, messages).await,
        }
    });
    // Do not wait for a pending host name lookup.
    runtime.shutdown_background();

    let code = outcome.unwrap_or_else(|failure| {
        messages.say(failure.problem);
        failure.code
    });
    code.into()
}

#[cfg(test)]
ticketing_test_models::reset_surroundings!();
