//! `ticketing-server dev`: a server or a cluster for development and tests.
//!
//! All nodes run in this one process and have no state directory. So none can outlive the others,
//! and a stop has nothing to hand over or to write down.

mod directory;
mod plan;

use crate::commands::output::print_in_background;
use crate::config::Settings;
use crate::net::{End, Server};
use crate::os::parent::Parent;
use crate::os::signals::{self, Signals};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use directory::Directory;
use plan::Plan;
use std::convert::Infallible;
use std::error::Error;
use std::future::pending;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use std::{io, thread};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time;

/// Interval at which starting servers are asked whether they are ready.
const READY_PAUSE: Duration = Duration::from_millis(5);
/// Interval at which an input is read that does not block.
const INPUT_PAUSE: Duration = Duration::from_millis(100);

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Number of servers. More than one are a cluster.
    #[arg(
        long, value_name = "COUNT", default_value = "1",
        value_parser = PossibleValuesParser::new(["1", "3", "5"]).try_map(|text| text.parse::<u8>())
    )]
    nodes: u8,
    /// Use TLS with a temporary authority, and require a token. The URL has both.
    #[arg(long)]
    tls: bool,
    /// Let holders restart their leases, as TICKETING_LONG_HOLDS does for other servers.
    #[arg(id = "dev_long_holds", long = "long-holds")]
    long_holds: bool,
    /// Also stop at the end of standard input.
    #[arg(long)]
    stop_with_input: bool,
}

/// Serves until a signal comes, or the parent or the input ends.
pub(crate) async fn serve(
    arguments: &Arguments,
    settings: &Settings,
    parent: Parent,
) -> Result<ExitCode, Box<dyn Error>> {
    let fault = |error| format!("cannot handle signals: {error}; raise the limit of open files");
    let mut stops = Signals::listen().and_then(|all| all.listen_for_stops()).map_err(fault)?;
    let input = arguments.stop_with_input.then(watch_input).transpose()?;
    let input_end = async {
        match input {
            Some(end) => drop(end.await),
            None => pending().await,
        }
    };
    let directory = Directory::create()?;
    let common = Settings { long_holds: arguments.long_holds, ..settings.clone() };
    let mut plan = Plan::new(&common, arguments.nodes, &directory)?;
    if arguments.tls {
        plan.secure(&directory)?;
    }
    tokio::select! {
        failure = run(plan) => match failure? {},
        () = signals::any(&mut stops) => {}
        () = parent.ended() => {}
        () = input_end => {}
    }
    Ok(ExitCode::SUCCESS)
}

/// Starts the servers, and prints the URL when all are ready. Ends only if one of them fails.
async fn run(mut plan: Plan) -> Result<Infallible, Box<dyn Error>> {
    let mut text = format!("TICKETING_URL={}\n", plan.url()?);
    let (mut running, mut readiness) = (JoinSet::<End>::new(), Vec::new());
    for settings in &plan.servers {
        let server = Server::bind_reserved(settings, &mut plan.ports)?;
        text += &describe(&server, settings);
        readiness.push(server.readiness());
        running.spawn(server.serve(pending()));
    }
    let announce = async {
        while !readiness.iter().all(|is_ready| is_ready()) {
            time::sleep(READY_PAUSE).await;
        }
        print_in_background(text)?;
        pending().await
    };
    tokio::select! {
        failure = announce => failure,
        _ = running.join_next() => Err("a node has stopped; the log above says why".into()),
    }
}

/// How to look at a server. These are comments, so that the whole output is an environment file.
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

/// The path as a shell reads it. `None` if it cannot stand in a line of text.
fn shell_word(path: &Path) -> Option<String> {
    let text = path.to_str().filter(|text| !text.contains(char::is_control))?;
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/-._".contains(c));
    Some(if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) })
}

/// Returns a channel that closes at the end of standard input.
fn watch_input() -> Result<oneshot::Receiver<Infallible>, String> {
    let (open, end) = oneshot::channel();
    let read = move || {
        // A pipe that its creator has made non-blocking is not at its end when it is empty.
        while io::copy(&mut io::stdin(), &mut io::sink())
            .is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        {
            thread::sleep(INPUT_PAUSE);
        }
        drop(open);
    };
    match thread::Builder::new().name("input".into()).spawn(read) {
        Ok(_) => Ok(end),
        Err(error) => Err(format!("cannot start a thread: {error}; raise the limit of processes")),
    }
}
