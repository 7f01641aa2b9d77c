//! `ticketing-server status`: shows the state of a running server.

use crate::clock::Clock;
use crate::commands::admin_client::AdminSocket;
use crate::commands::output::print;
use crate::commands::status_json::status_json;
use crate::config::{Settings, seconds};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

/// Interval between two requests while waiting for readiness.
const POLL: Duration = Duration::from_millis(50);

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Wait until the server is ready, for up to this many seconds or a time such as 5m (60 s if
    /// none is given).
    #[arg(
        long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60",
        value_parser = seconds(0, u32::MAX)
    )]
    wait_ready: Option<u32>,
    /// The same until it is also healthy: it has no fault, and all nodes of its cluster vote. Then
    /// the next node may be stopped.
    #[arg(
        long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60",
        value_parser = seconds(0, u32::MAX), conflicts_with = "wait_ready"
    )]
    wait_healthy: Option<u32>,
    /// Print one JSON object instead of lines.
    #[arg(long)]
    json: bool,
}

/// Prints the status. The exit code is 0 if the server is ready for clients, or healthy if that
/// was asked for.
pub(crate) fn run(
    arguments: &Arguments,
    settings: &Settings,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let socket = AdminSocket::of(settings)?;
    let clock = Clock::start();
    let (wanted, seconds) = match arguments.wait_healthy {
        Some(seconds) => ("\nhealthy true\n", seconds),
        None => ("\nready true\n", arguments.wait_ready.unwrap_or(0)),
    };
    loop {
        let status = socket.status();
        let is_reached = status.as_ref().is_ok_and(|text| text.contains(wanted));
        let is_over = clock.now().as_nanos() >= u64::from(seconds) * 1_000_000_000;
        if !is_reached && !is_over {
            sleep(POLL);
            continue;
        }
        let text = status.map_err(|error| socket.explain(&error))?;
        print(&if arguments.json { format!("{}\n", status_json(&text)) } else { text })?;
        return Ok(if is_reached { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
}
