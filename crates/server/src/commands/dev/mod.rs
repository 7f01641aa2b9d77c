//! `ticketing-server dev`: a server or a cluster for development and tests.
//!
//! All nodes run in this one process, without state directories. No node can outlive the others, so
//! there is no leadership to hand over and no state to save at shutdown.

mod command;
mod directory;
mod plan;

use crate::commands::output::print_in_background;
use crate::config::{self, Settings};
use crate::lifecycle::serve::End;
use crate::lifecycle::server::Server;
use crate::log_targets;
use crate::os::child::{Inherited, Launcher};
use crate::os::parent::Parent;
use crate::os::shell::shell_word;
use crate::os::signals::{self, Signals};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use directory::Directory;
use plan::Plan;
use std::convert::Infallible;
use std::error::Error;
use std::ffi::OsString;
use std::future::pending;
use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;
use std::{env, thread};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time;
use tracing::warn;

/// How often to poll the servers for readiness during startup.
const READY_PAUSE: Duration = Duration::from_millis(5);
/// How often to poll standard input if it is non-blocking.
const INPUT_PAUSE: Duration = Duration::from_millis(100);

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Number of servers. With 3 or 5, they form a cluster.
    #[arg(
        long, value_name = "COUNT", default_value = "1",
        value_parser = PossibleValuesParser::new(["1", "3", "5"]).try_map(|text| text.parse::<u8>())
    )]
    nodes: u8,
    /// Use TLS with a temporary CA, and require a token. The URL contains the token and the path of
    /// the CA certificate.
    #[arg(long)]
    tls: bool,
    /// Let holders renew their leases, as TICKETING_LONG_HOLDS does for other servers. The flag
    /// alone means true.
    #[arg(
        id = "dev_long_holds", long = "long-holds", value_name = "BOOLEAN", num_args = 0..=1,
        default_missing_value = "true", value_parser = config::parse_switch
    )]
    long_holds: Option<bool>,
    /// Print the first line as a shell command: export TICKETING_URL='…'.
    #[arg(long, conflicts_with = "command")]
    export: bool,
    /// Stop when standard input is closed, instead of when the parent process ends or gets a
    /// Ctrl-C.
    #[arg(long, conflicts_with = "command")]
    stop_with_input: bool,
    /// Command to run with TICKETING_URL set, and its arguments. `dev` exits with the command's
    /// exit code, or with 128 + n if signal n killed it, 126 if it cannot be started, and 127 if it
    /// is not found.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

/// Runs the servers until the user's command exits. Without a command, runs until a stop signal
/// arrives or whoever started `dev` has gone (see [`caller_gone`]).
pub(crate) async fn serve(
    arguments: &Arguments,
    settings: &Settings,
    parent: Parent,
    inherited: Inherited,
) -> Result<ExitCode, Box<dyn Error>> {
    config::ignored_by_dev(env::args_os(), env::var_os).for_each(|warning| {
        warn!(
            target: log_targets::DEV,
            "{warning}"
        )
    });
    let fault = |error| format!("cannot handle signals: {error}; raise the open file limit");

    if let Some((program, program_arguments)) = arguments.command.split_first() {
        let launcher = Launcher::new(inherited).map_err(fault)?;
        let servers = Servers::start(arguments, settings)?;
        let ready = all_ready(&servers.readiness);
        let command = command::run(program, program_arguments, &servers.variables, launcher, ready);
        return while_serving(servers.running, command).await;
    }

    let mut stops = Signals::listen().and_then(|all| all.listen_for_stops()).map_err(fault)?;
    // Ignore a Ctrl-C meant for the parent, which may survive it, as a debugger does. If the parent
    // does exit, standard input closes and we stop anyway.
    if arguments.stop_with_input && !io::stdin().is_terminal() {
        signals::leave_job(&mut stops);
    }
    let input = arguments.stop_with_input.then(watch_input).transpose()?;

    let servers = Servers::start(arguments, settings)?;
    let announce = async {
        all_ready(&servers.readiness).await;
        // Single quotes are safe here, because any quotes within the URL are percent-encoded.
        let (export, quote) = if arguments.export { ("export ", "'") } else { ("", "") };
        let line = format!("{export}TICKETING_URL={quote}{}{quote}\n", servers.url);
        print_in_background(line + &servers.description)?;
        pending().await
    };
    let until_stop = async {
        tokio::select! {
            failure = announce => failure,
            () = signals::any(&mut stops) => Ok(ExitCode::SUCCESS),
            () = caller_gone(parent, input) => Ok(ExitCode::SUCCESS),
        }
    };
    while_serving(servers.running, until_stop).await
}

/// The servers that `dev` has started.
struct Servers {
    url: String,
    variables: Vec<(&'static str, String)>,
    description: String,
    readiness: Vec<Box<dyn Fn() -> bool>>,
    running: JoinSet<End>,
    _directory: Directory,
}

impl Servers {
    fn start(arguments: &Arguments, settings: &Settings) -> Result<Self, Box<dyn Error>> {
        let directory = Directory::create()?;
        let long_holds = arguments.long_holds.unwrap_or(settings.long_holds);
        let common = Settings { long_holds, ..settings.clone() };
        let mut plan = Plan::new(&common, arguments.nodes, &directory)?;
        if arguments.tls {
            plan.secure(&directory)?;
        }

        let mut servers = Self {
            url: plan.url()?,
            variables: plan.variables()?,
            description: String::new(),
            readiness: Vec::new(),
            running: JoinSet::new(),
            _directory: directory,
        };
        for settings in &plan.servers {
            let server = Server::bind_reserved(settings, &mut plan.ports)?;
            // The user's command may load `TICKETING_TOKEN` or `TICKETING_TOKEN_FILE` from its own
            // env file. We can't override both, because clients reject two token sources. So accept
            // any token, unless `--tls` requires a specific one.
            if !arguments.command.is_empty() {
                server.ignore_tokens_unless_required();
            }
            servers.description += &describe(&server, settings);
            servers.readiness.push(Box::new(server.readiness()));
            servers.running.spawn(server.serve(pending()));
        }
        Ok(servers)
    }
}

async fn all_ready(readiness: &[Box<dyn Fn() -> bool>]) {
    while !readiness.iter().all(|is_ready| is_ready()) {
        time::sleep(READY_PAUSE).await;
    }
}

/// Runs `work` to completion, or fails if one of the servers stops first.
async fn while_serving(
    mut running: JoinSet<End>,
    work: impl Future<Output = Result<ExitCode, Box<dyn Error>>>,
) -> Result<ExitCode, Box<dyn Error>> {
    tokio::select! {
        code = work => code,
        _ = running.join_next() => Err("a node has stopped; the log above says why".into()),
    }
}

/// Waits until whoever started `dev` has gone: until standard input closes if `input` is given, and
/// otherwise until the parent exits. With `input`, the parent may be a short-lived launcher, so its
/// exit only counts if standard input is a terminal, which stays open after the caller has exited.
async fn caller_gone(parent: Parent, input: Option<oneshot::Receiver<Infallible>>) {
    let is_watched = input.is_some();
    let input_end = async {
        drop(input?.await);
        Some(())
    };
    tokio::select! {
        Some(()) = input_end => {}
        () = parent.ended(), if !is_watched || io::stdin().is_terminal() => warn!(
            target: log_targets::DEV,
            "`dev` is stopping because the process that started it has exited; keep that process \
             running, or use `dev -- COMMAND` or --stop-with-input"
        ),
    }
}

/// Returns hints on how to inspect a server. They are written as `#` comments, so that the whole
/// output of `dev` is a valid env file.
fn describe(server: &Server, settings: &Settings) -> String {
    let whose = settings.slot.map(|slot| format!(" of node {slot}")).unwrap_or_default();
    let mut text = String::new();
    if let Some(address) = server.http_address() {
        text += &format!("# Live page{whose}: http://{address}/\n");
    }
    if let Some(socket) = settings.admin_socket.as_deref().and_then(shell_word) {
        text += &format!("# Locks{whose}: ticketing-server locks --admin-socket {socket}\n");
        text += &format!("# Status{whose}: ticketing-server status --admin-socket {socket}\n");
    }
    text
}

/// Returns a channel that closes at the end of standard input.
fn watch_input() -> Result<oneshot::Receiver<Infallible>, String> {
    let (open, end) = oneshot::channel();
    let read = move || {
        // A non-blocking pipe reports `WouldBlock` while it is empty, which isn't the end of input.
        while io::copy(&mut io::stdin(), &mut io::sink())
            .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        {
            thread::sleep(INPUT_PAUSE);
        }
        drop(open);
    };
    match thread::Builder::new().name("input".into()).spawn(read) {
        Ok(_) => Ok(end),
        Err(error) => Err(format!("cannot start a thread: {error}; raise the process limit")),
    }
}
