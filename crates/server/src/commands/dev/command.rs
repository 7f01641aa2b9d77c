//! `dev -- COMMAND`: runs the user's command while the development servers are up.

use crate::commands::output::report;
use crate::os::child::Launcher;
use std::error::Error;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::process::{Command, ExitCode};
use std::time::Duration;
use ticketing_auth::visible_path;
use tokio::time::sleep;

/// Exit code if the command cannot be started, as in a shell.
const EXIT_CANNOT_START: u8 = 126;
/// Exit code if the command is not found.
const EXIT_NOT_FOUND: u8 = 127;
/// How often to poll for signals and for the command's exit.
const PAUSE: Duration = Duration::from_millis(10);
/// Variables that the command must not inherit. Their values could conflict with our
/// `TICKETING_URL`, or send a client to another server.
const OTHER_SERVER_VARIABLES: [&str; 7] = [
    "TICKETING_ADDRESSES",
    "TICKETING_FINGERPRINT",
    "TICKETING_TLS",
    "TICKETING_TLS_CA",
    "TICKETING_TLS_SERVER_NAME",
    "TICKETING_TOKEN",
    "TICKETING_TOKEN_FILE",
];

/// Starts the command when the servers are ready, and returns its exit code.
pub(super) async fn run(
    program: &OsString,
    arguments: &[OsString],
    variables: &[(&str, String)],
    mut launcher: Launcher,
    ready: impl Future<Output = ()>,
) -> Result<ExitCode, Box<dyn Error>> {
    let mut ready = std::pin::pin!(ready);
    let mut is_ready = false;
    while !is_ready {
        is_ready = tokio::time::timeout(PAUSE, &mut ready).await.is_ok();
        if let Some(code) = launcher.interruption() {
            return Ok(code.into());
        }
    }

    let mut command = Command::new(program);
    command.args(arguments);
    for name in OTHER_SERVER_VARIABLES {
        command.env_remove(name);
    }
    command.envs(variables.iter().cloned());

    let name = visible_path(program.as_ref());
    let mut child = match launcher.start(command) {
        Ok(child) => child,
        Err(error) => {
            let (code, remedy) = match error.kind() {
                ErrorKind::NotFound => (EXIT_NOT_FOUND, "check its name and PATH"),
                _ => (EXIT_CANNOT_START, "check that it is executable by this user"),
            };
            report(&format_args!("cannot run {name}: {error}; {remedy}"));
            return Ok(code.into());
        }
    };

    loop {
        match child.poll().map_err(|error| format!("cannot wait for {name}: {error}"))? {
            Some(code) => return Ok(code.into()),
            None => sleep(PAUSE).await,
        }
    }
}
