//! `ticketing-server check`: says whether a server would start with these settings.

use crate::commands::output::{print, print_warnings, report};
use crate::config::{ConfigError, Settings};
use crate::net::{Findings, check};
use std::process::ExitCode;

/// Prints what was found, faults to standard error. The exit code is 0 if there is no fault.
pub(crate) fn run(
    settings: &Settings,
    config_faults: &[ConfigError],
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let Findings { faults, warnings, notes } = check(settings, config_faults);
    print_warnings(&warnings);
    faults.iter().for_each(|fault| report(fault));
    let notes: String = notes.iter().map(|note| format!("{note}\n")).collect();
    if !faults.is_empty() {
        print(&notes)?;
        return Ok(ExitCode::FAILURE);
    }
    print(&format!("{notes}A server would start with these settings.\n"))?;
    Ok(ExitCode::SUCCESS)
}
