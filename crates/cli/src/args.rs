//! Commands and flags.

use crate::duration::{parse, parse_whole_seconds};
use crate::exit;
use crate::settings::Settings;
use clap::{Args, Parser, Subcommand};
use std::ffi::OsString;
use std::time::Duration;

/// Command line of the Ticketing lock server.
#[derive(Debug, Parser)]
#[command(name = "ticketing", version, max_term_width = 100, after_help = exit::HELP)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Lock(Lock),
    Ping(Ping),
}

/// Run a command while holding the lock on one or more keys.
///
/// The command gets two variables. TICKETING_FENCING_TOKEN is the fencing token, to be sent to the
/// database with every write. TICKETING_VALID_BEFORE is the time until which the command may rely
/// on the lock, in milliseconds of Unix time.
///
/// The command runs in its own process group. TERM, INT, HUP, QUIT, USR1 and USR2 are forwarded to
/// the group. Before the lease ends, the group gets TERM, then KILL. When the command ends, other
/// processes of the group are ended too, and the lock is released.
#[derive(Args, Debug)]
#[command(
    after_help = exit::HELP,
    override_usage = "ticketing lock [OPTIONS] <KEY>... -- <COMMAND> [ARGS]..."
)]
pub(crate) struct Lock {
    /// Keys to lock, all or none: 1 to 16, each 1 to 128 bytes of UTF-8 without spaces and line
    /// breaks.
    #[arg(required = true, value_name = "KEY")]
    pub(crate) keys: Vec<String>,

    /// Longest time to wait for the lock: 0s (one immediate try) to 255s. Fractions are rounded up.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse)]
    pub(crate) wait: Duration,

    /// Time after which the lock ends by itself: 1s to 250s, whole seconds. It has to cover the
    /// command, the grace time, and up to 2s of the wait.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_whole_seconds)]
    pub(crate) lease: Duration,

    /// Least time that the command needs before it would get TERM. With less left, it is not run.
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = parse)]
    pub(crate) budget: Duration,

    /// Time between TERM and KILL when the lease ends [default: a tenth of the lease, 5s at most]
    #[arg(long, value_name = "DURATION", value_parser = parse)]
    pub(crate) grace: Option<Duration>,

    /// Leave TICKETING_TOKEN in the command's environment, so that it can take locks itself.
    #[arg(long)]
    pub(crate) pass_token: bool,

    #[command(flatten)]
    pub(crate) settings: Settings,

    /// Command to run, with its arguments.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

/// Measure how long an acquire and a release take.
#[derive(Args, Debug)]
#[command(after_help = exit::HELP)]
pub(crate) struct Ping {
    /// Number of measurements.
    #[arg(
        long, value_name = "COUNT", default_value_t = 5,
        value_parser = clap::value_parser!(u32).range(1..)
    )]
    pub(crate) count: u32,

    /// Pause between measurements.
    #[arg(long, value_name = "DURATION", default_value = "200ms", value_parser = parse)]
    pub(crate) interval: Duration,

    #[command(flatten)]
    pub(crate) settings: Settings,
}
