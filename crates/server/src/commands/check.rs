//! `ticketing-server check`: says whether a server would start with these settings.

use crate::commands::output::{print, print_warnings, report};
use crate::config::{ConfigError, EnvFiles, Settings};
use crate::lifecycle::check::{Findings, check};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Path of the systemd service's EnvironmentFile. The check fails if a setting in this file is
    /// missing from the environment. The file is only compared, not loaded.
    #[arg(long, value_name = "FILE")]
    pub(crate) expect_env: Option<PathBuf>,
}

/// Runs the check and prints its findings, with errors and warnings on standard error. The exit
/// code is 0 if there are no errors.
pub(crate) fn run(
    expect_env: Option<&Path>,
    settings: &Settings,
    config_faults: &[ConfigError],
    dropped: &[OsString],
) -> Result<ExitCode, Box<dyn std::error::Error>> {
    let Findings { mut faults, mut warnings, notes } = check(settings, config_faults, dropped);
    if let Some(path) = expect_env {
        EnvFiles::compare(path, &mut faults, &mut warnings);
    }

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
