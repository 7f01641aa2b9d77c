//! `ticketing-server step-down`: hands the leadership over to another node.

use crate::admin::change_lines::LeaderLine;
use crate::commands::output::print;
use crate::commands::target::local_server;
use crate::config::Settings;
use std::process::ExitCode;

pub(crate) fn run(settings: &Settings) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let LeaderLine { leader_slot, has_led } = local_server(settings)?.outcome("step-down\n")?;
    print(&match has_led {
        true => format!("slot {leader_slot} is now the leader\n"),
        false => format!("slot {leader_slot} is already the leader\n"),
    })?;
    Ok(ExitCode::SUCCESS)
}
