//! `ticketing-server drain`: stops new grants, and waits until no lock is held.

use crate::admin::change_lines::DrainLine;
use crate::clock::Clock;
use crate::commands::locks::oldest_holders;
use crate::commands::output::print;
use crate::commands::target::local_server;
use crate::config::Settings;
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

/// How often to ask the server for the drain's progress.
const POLL: Duration = Duration::from_millis(50);
/// Minimum time between two printed progress reports.
const REPORT_PAUSE: Duration = Duration::from_secs(2);

const CONTINUES: &str = "The drain continues if you interrupt this command; to end it, run \
                         `ticketing-server drain --cancel`";
const ENDED: &str = "the drain was cancelled, or the server has restarted, so locks are being \
                     granted again; run this command again to drain";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// End the drain, so that locks are granted again.
    #[arg(long)]
    cancel: bool,
}

pub(crate) fn run(
    arguments: &Arguments,
    settings: &Settings,
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let server = local_server(settings)?;
    if arguments.cancel {
        server.change("drain cancel\n")?;
        print("cancelled: locks are granted again\n")?;
        return Ok(ExitCode::SUCCESS);
    }

    server.change("drain begin\n")?;
    let (scope, end) = match server.status()?.value("mode") {
        Some("cluster") => (
            "the whole cluster",
            "most nodes restart together, so disable their services when you stop them",
        ),
        _ => ("this server", "the server restarts, so disable its service when you stop it"),
    };
    print(&format!("draining: {scope} will grant no new locks. {CONTINUES}\n"))?;

    let clock = Clock::start();
    let mut reported = String::new();
    let mut next_report = clock.now();
    loop {
        sleep(POLL);
        let DrainLine { is_draining, waiting_for, locks } = server.outcome("drain progress\n")?;
        if !is_draining {
            return Err(ENDED.into());
        }
        let Some(reason) = waiting_for else { break };

        if reason != reported && clock.now() >= next_report {
            let holders = if locks > 0 { oldest_holders(&server)? } else { String::new() };
            print(&format!("waiting for {reason}\n{holders}"))?;
            reported = reason;
            next_report = clock.now().after(REPORT_PAUSE);
        }
    }

    print(&format!("drained: no lock is held. The drain ends if {end}\n"))?;
    Ok(ExitCode::SUCCESS)
}
