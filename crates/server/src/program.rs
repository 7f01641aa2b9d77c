//! The `ticketing-server` program: runs a subcommand, or serves until it is told to stop.

use crate::commands::output::{print_in_background, report_as};
use crate::commands::{
    certificates, check, cluster, dev, drain, history, init, locks, release, status, step_down,
};
use crate::config::{self, ConfigError, EnvFiles, LogFormat, Reading, Settings};
use crate::lifecycle::serve::End;
use crate::lifecycle::server::Server;
use crate::lifecycle::start_error::StartError;
use crate::limits::LOG_FLUSH_TIME_MAX;
use crate::log_targets;
use crate::network::transport::runtime::runtime;
use crate::os::child::Inherited;
use crate::os::container;
use crate::os::log::Log;
use crate::os::log_style::Style;
use crate::os::memory;
use crate::os::open_files::ConnectionLimits;
use crate::os::parent::Parent;
use crate::os::service_manager;
use crate::os::signals::{self, Signals};
use crate::os::start_delay::report_delay;
use crate::os::system::save_memory;
use crate::raise_file_limit;
use crate::storage::directory::Origin;
use clap::{CommandFactory, Parser, Subcommand};
use std::backtrace::{Backtrace, BacktraceStatus};
use std::path::PathBuf;
use std::process::ExitCode;
use std::thread;
use tracing::{Level, info, warn};
use tracing_subscriber::fmt;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

/// Exit code for invalid settings (`EX_CONFIG` in `sysexits.h`). A supervisor need not retry.
const EXIT_SETTINGS: u8 = 78;
/// Exit code for [`End::Removed`], such as when another process has taken over the node's slot.
const EXIT_REMOVED: u8 = 3;
/// Exit code of a node whose lock state differs from that of the majority.
const EXIT_DIVERGED: u8 = 4;

#[derive(Parser)]
#[command(name = "ticketing-server", version = ticketing_version::TEXT, max_term_width = 100)]
#[command(after_help = "You can put the flags for settings before or after a command.")]
#[command(arg = config::env_file_flag())]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Path of the systemd service's EnvironmentFile. The server refuses to start if a setting in
    /// this file is missing from the environment. The file is only compared, not loaded.
    // The server compares the file itself, because systemd would retry a failed `ExecStartPre`
    // forever. `RestartPreventExitStatus` only applies to the main process.
    #[arg(long, value_name = "FILE")]
    expect_env: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Subcommand)]
enum Command {
    /// Create or renew TLS certificates for a server or a cluster's nodes.
    ///
    /// Each server gets a directory with cert.pem, key.pem and the CA certificate, ca.pem. The same
    /// certificate works for connections from clients and between nodes.
    Certificates(certificates::Arguments),
    /// Check whether a server would start with these settings, and print all problems.
    ///
    /// Use the same variables and flags as the server: `ticketing-server --help` lists them. It
    /// changes nothing, so you can run it while the server is running.
    Check(check::Arguments),
    /// Create or show the identity of a cluster.
    Cluster(cluster::Arguments),
    /// Start a server or a cluster for development and tests, on free loopback ports.
    ///
    /// As soon as locks can be granted, it prints TICKETING_URL=… as its first line. The server
    /// stops on Ctrl-C or when its parent process ends, and keeps no state. If you pass a command
    /// after `--`, the server runs until that command ends, and by default prints only warnings and
    /// errors.
    ///
    /// All TICKETING_* variables are ignored. Besides the options below, you can pass --log, the
    /// flags under "Limits" in `ticketing-server --help`, and for a single server --listen with a
    /// loopback address, such as 127.0.0.1:5225.
    Dev(dev::Arguments),
    /// Stop a running server or cluster from granting new locks, and wait until no lock is held.
    ///
    /// Releases and renewals still work, and waiters are told to retry. In a cluster, run this
    /// command on any one node. The drain lasts until it is cancelled. Without a cluster, a restart
    /// also ends it. In a cluster it survives a rolling restart, but may end if most nodes restart
    /// at once.
    Drain(drain::Arguments),
    /// Show who held a key in the past, using saved logs of servers that had TICKETING_LOG_GRANTS
    /// set.
    ///
    /// It lists the key's locks in the order in which they were granted. No lock is missing from
    /// the list unless a line says so, provided that every node logs this key, and that the lines
    /// about grants have the fields `number` and `run`.
    ///
    /// The list only shows to whom the server granted the key. A holder may have continued working
    /// after its lock ended.
    History(history::Arguments),
    /// Prepare a single server's state directory, once, before its first start.
    ///
    /// A single server refuses to start in a directory that has no record of an earlier run,
    /// because a disk that isn't mounted looks the same. This command writes the first record. Run
    /// it without --wait only if no client can still hold a lock, or a key can get two holders.
    ///
    /// Always type this command yourself. Never put it into a Compose file, a systemd unit, an
    /// entrypoint or an init container, where it would run again after the disk was lost. If you
    /// run it as root, its files will belong to the directory's owner.
    Init(init::Arguments),
    /// Show who holds which keys on a running server, and who is waiting.
    Locks(locks::Arguments),
    /// Force the release of a key. Stop the holder first, because it will not be told that it has
    /// lost the lock.
    Release(release::Arguments),
    /// Show the state of a running server; the exit code is 0 if it is ready for clients, even
    /// during a drain.
    Status(status::Arguments),
    /// If this node is the cluster's leader, hand over to another node and continue as a follower.
    StepDown,
}

/// Returns clap's definition of all commands and flags.
pub fn definition() -> clap::Command {
    Arguments::command()
}

/// Runs `ticketing-server` with the process's arguments and environment.
pub fn main() -> ExitCode {
    let parent = Parent::find();
    let inherited = Inherited::find();

    let (Reading::<Arguments> { mut arguments, mut faults }, env_files, dropped) =
        config::read_with_files(std::env::args_os(), std::env::vars_os());
    if let Some(arguments) = &mut arguments {
        arguments.settings.env_files = env_files;
        let starts = matches!(arguments.command, None | Some(Command::Check(_)));
        faults.extend(arguments.settings.unsupported(starts));

        if let (None, Some(path)) = (&arguments.command, &arguments.expect_env) {
            // The unit runs `check` first, which logs the warnings.
            let mut lost = Vec::new();
            EnvFiles::compare(path, &mut lost, &mut Vec::new());
            faults.extend(lost.into_iter().map(ConfigError::Value));
        }
    }

    let format = format_of_errors(arguments.as_ref());
    let result = match arguments {
        Some(Arguments { command: Some(Command::Check(command)), expect_env, settings }) => {
            check::run(command.expect_env.or(expect_env).as_deref(), &settings, &faults, &dropped)
        }
        Some(Arguments { command, settings, .. }) if faults.is_empty() => match command {
            Some(Command::Certificates(command)) => certificates::run(&command),
            Some(Command::Cluster(command)) => cluster::run(&command, &settings),
            Some(Command::Dev(command)) => {
                run(&settings, dev::serve(&command, &settings, parent, inherited))
            }
            Some(Command::Drain(command)) => drain::run(&command, &settings),
            Some(Command::StepDown) => step_down::run(&settings),
            Some(Command::History(command)) => history::run(&command),
            Some(Command::Init(command)) => init::run(&command, &settings),
            Some(Command::Locks(command)) => locks::run(&command, &settings),
            Some(Command::Release(command)) => release::run(&command, &settings),
            Some(Command::Status(command)) => status::run(&command, &settings),
            Some(Command::Check(_)) | None => run(&settings, serve(&settings)),
        },
        _ => {
            faults.iter().for_each(|fault| report_as(format, Level::ERROR, fault));
            return ExitCode::from(EXIT_SETTINGS);
        }
    };

    result.unwrap_or_else(|error| {
        report_as(format, Level::ERROR, &error);
        ExitCode::FAILURE
    })
}

/// Chooses the format of error messages. A server's errors go to its log and use the log's format,
/// while a subcommand's errors are plain text for people to read.
fn format_of_errors(arguments: Option<&Arguments>) -> LogFormat {
    match arguments {
        Some(Arguments { command: None, settings, .. }) => settings.log_format,
        Some(_) => LogFormat::Text,
        None => {
            let name = std::env::var("TICKETING_LOG_FORMAT").unwrap_or_default();
            config::parse_log_format(&name).unwrap_or_default()
        }
    }
}

/// Sets up logging and the runtime, and runs `servers`. Returns an error only if the log can't be
/// started. Later errors are logged and become the exit code.
fn run(
    settings: &Settings,
    servers: impl Future<Output = Result<ExitCode, Box<dyn std::error::Error>>>,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    signals::ignore_early_reloads();
    save_memory();

    let log = Log::start(Style::of_stderr(settings.log_format)).map_err(|error| {
        format!("cannot start logging: {error}; raise the process and open file limits")
    })?;
    let filtered = tracing_subscriber::registry().with(settings.log_targets());
    let lines = fmt::layer().with_writer(log.clone());
    match settings.log_format {
        LogFormat::Text => filtered.with(lines).init(),
        LogFormat::Json => filtered.with(lines.json().flatten_event(true)).init(),
    }
    stop_on_panic(log.clone());

    let code = start(settings, servers).unwrap_or_else(|error| {
        log.fatal(&error.to_string());
        let is_final = error.downcast_ref().is_some_and(StartError::needs_other_settings);
        if is_final { ExitCode::from(EXIT_SETTINGS) } else { ExitCode::FAILURE }
    });

    log.flush(LOG_FLUSH_TIME_MAX);
    Ok(code)
}

fn start(
    settings: &Settings,
    servers: impl Future<Output = Result<ExitCode, Box<dyn std::error::Error>>>,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    raise_file_limit(settings.max_connections);
    let threads = settings.thread_count();
    log_limits(settings, threads);
    settings.warnings().iter().for_each(|warning| warn!(target: log_targets::PROGRAM, "{warning}"));
    memory::set_limit(settings.memory_limit);

    let runtime = runtime(threads).map_err(|error| {
        format!(
            "cannot start {threads} I/O threads: {error}; lower TICKETING_THREADS, or raise the \
             process and open file limits"
        )
    })?;
    let code = runtime.block_on(servers);
    // Dropping the runtime would wait for DNS lookups of peers, which may hang.
    runtime.shutdown_background();
    code
}

/// Logs the effective limits, which may differ from what the operator meant to configure.
fn log_limits(settings: &Settings, threads: usize) {
    info!(
        target: log_targets::PROGRAM,
        version = env!("CARGO_PKG_VERSION"),
        threads,
        connections = ConnectionLimits::new(settings.max_connections).authenticated,
        keys = settings.max_keys,
        waiters_per_key = settings.max_waiters_per_key,
        in_flight = settings.max_in_flight,
        "ticketing-server is starting with these limits"
    );
}

async fn serve(settings: &Settings) -> Result<ExitCode, Box<dyn std::error::Error>> {
    // This isn't a warning, because listening on loopback is correct for a sidecar.
    if settings.has_default_address() && container::is_inside() {
        info!(
            target: log_targets::PROGRAM,
            "the server is listening on this container's loopback address, which cannot be reached \
             through a published port; to accept outside clients, set \
             TICKETING_LISTEN=0.0.0.0:5225 and a client token"
        );
    }

    let fault = |error| format!("cannot handle signals: {error}; raise the open file limit");
    let signals = Signals::listen().map_err(fault)?;
    let mut stop = signals.listen_for_stops().map_err(fault)?;
    let early_stop = signals.listen_for_stops().map_err(fault)?;

    let directory = if settings.state_dir.is_some() { Origin::Setting } else { Origin::Default };
    let bound = report_delay(early_stop, directory.name(), || Server::bind(settings));
    let server = bound.map_err(|error| match error {
        StartError::Listen(error) => {
            StartError::Listen(error.with_occupant(settings.cluster_id.is_some()))
        }
        other => other,
    })?;
    let Signals { mut reload } = signals;
    let read_again = server.reload();
    tokio::spawn(async move {
        loop {
            signals::any(&mut reload).await;
            read_again();
        }
    });

    print_in_background(format!("{server}\n"))?;
    service_manager::notify_ready();
    tokio::spawn(service_manager::keep_alive(server.counters()));

    let stop = async move {
        signals::until_stop(&mut stop).await;
        service_manager::notify_stopping();
    };
    Ok(match server.serve(stop).await {
        End::Diverged => ExitCode::from(EXIT_DIVERGED),
        End::Removed => ExitCode::from(EXIT_REMOVED),
        End::Stopped => ExitCode::SUCCESS,
    })
}

/// Ends the process on any panic, because the lock state may be inconsistent and must not be used.
/// If the panicking thread has locked that state, it stays locked while the message is written.
fn stop_on_panic(log: Log) {
    std::panic::set_hook(Box::new(move |panic| {
        let thread = thread::current();
        let name = thread.name().unwrap_or("(unnamed)");
        let backtrace = Backtrace::capture();
        let trace = match backtrace.status() {
            BacktraceStatus::Captured => backtrace.to_string(),
            _ => "set RUST_BACKTRACE=1 for a backtrace".to_owned(),
        };
        log.fatal(&format!("thread {name} {panic}\n{}", trace.trim_end()));
        log.flush(LOG_FLUSH_TIME_MAX);
        std::process::abort();
    }));
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    use super::*;
    use std::{env, process};

    /// Set in the copy of the test program that panics.
    const IS_COPY: &str = "PANICS_IN_THE_SERVER";

    #[test]
    fn a_panic_is_one_object_of_the_log() {
        if env::var_os(IS_COPY).is_some() {
            let settings = Settings::parse_from(["server", "--log=off", "--log-format=json"]);
            let _ = run(&settings, async { panic!("on purpose") });
            return;
        }
        let mut copy = process::Command::new("sh");
        copy.args(["-c", "ulimit -c 0; exec \"$0\" a_panic_is_one_object_of_the_log"]);
        copy.arg(env::current_exe().expect("a path")).env(IS_COPY, "1").env("RUST_BACKTRACE", "0");
        let ended = copy.output().expect("it starts");
        let object: serde_json::Value = serde_json::from_slice(&ended.stderr).expect("JSON");
        assert_eq!(object["level"], "ERROR");
        assert!(object["message"].to_string().contains("on purpose"), "{object}");
    }
}
