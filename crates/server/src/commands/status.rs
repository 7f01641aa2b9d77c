//! `ticketing-server status`: shows the state of a running server.

use crate::admin::client::AdminClient;
use crate::admin::client::nodes::REMOTE_POLL;
use crate::clock::Clock;
use crate::commands::cluster_status::ClusterStatus;
use crate::commands::output::print;
use crate::commands::status_json::status_json;
use crate::commands::target::{Target, UrlFlag};
use crate::config::{Settings, seconds};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

/// How often to poll a local server while waiting for it to become ready or healthy.
const POLL: Duration = Duration::from_millis(50);

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Wait until the server is ready, for up to this many seconds or a duration such as 5m (60 s
    /// if you omit the value).
    #[arg(
        long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60",
        value_parser = seconds(0, u32::MAX)
    )]
    wait_ready: Option<u32>,
    /// Like --wait-ready, but also wait until the server has no faults and all nodes of its cluster
    /// are voting members. In a rolling restart, run this on the node that you restarted: once it
    /// is healthy, you can stop the next one.
    #[arg(
        long, value_name = "SECONDS", num_args = 0..=1, default_missing_value = "60",
        value_parser = seconds(0, u32::MAX), conflicts_with = "wait_ready"
    )]
    wait_healthy: Option<u32>,
    /// Print one JSON object instead of text.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    url: UrlFlag,
}

/// Prints the status. The exit code is 0 if the server is ready for clients or, with
/// `--wait-healthy`, if it is healthy.
pub(crate) fn run(
    arguments: &Arguments,
    settings: &Settings,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let target = arguments.url.target(settings)?;
    let (polled, pause) = match &target {
        Target::One(AdminClient::Local(socket)) => {
            (&Target::One(AdminClient::Local(socket.for_polling())), POLL)
        }
        remote => (remote, REMOTE_POLL),
    };
    let clock = Clock::start();
    let seconds = arguments.wait_healthy.or(arguments.wait_ready).unwrap_or(0);

    loop {
        let is_last = clock.now().as_nanos() >= u64::from(seconds) * 1_000_000_000;
        let status = arguments.read(if is_last { &target } else { polled });
        let is_reached = matches!(status, Ok((_, true)));
        if is_reached || is_last {
            print(&status?.0)?;
            return Ok(if is_reached { ExitCode::SUCCESS } else { ExitCode::FAILURE });
        }
        sleep(pause);
    }
}

impl Arguments {
    /// Returns the text to print, and whether the target is ready (healthy, with `--wait-healthy`).
    fn read(&self, target: &Target) -> Result<(String, bool), String> {
        let wants_health = self.wait_healthy.is_some();
        match target {
            Target::One(server) => {
                let status = server.status()?;
                let is_reached = status.is(if wants_health { "healthy" } else { "ready" });
                let text = if self.json {
                    format!("{}\n", status_json(&status))
                } else {
                    status.into_text()
                };
                Ok((text, is_reached))
            }
            Target::Cluster(nodes) => {
                let status = ClusterStatus(nodes.statuses()?);
                let text = if self.json { format!("{}\n", status.json()) } else { status.table() };
                Ok((text, if wants_health { status.is_healthy() } else { status.is_ready() }))
            }
        }
    }
}
