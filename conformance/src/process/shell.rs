//! Runs commands with `sh -c` and a time limit.

use std::path::Path;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;

/// Longest output that is kept, in lines.
const LINE_COUNT_MAX: usize = 12;

pub(crate) struct Ended {
    pub(crate) status: ExitStatus,
    /// The last lines of the output.
    pub(crate) said: String,
}

/// Runs a command with additional environment variables. It is killed if it exceeds the limit.
pub(crate) async fn run(
    command: &str,
    directory: &Path,
    variables: &[(&str, &str)],
    limit: Duration,
) -> Result<Ended, String> {
    let mut child = crate::process::program::command("sh")
        .args(["-c", command])
        .current_dir(directory)
        .envs(variables.iter().copied())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()
        .map_err(|error| format!("{}: {error}", directory.display()))?;
    let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
    let ended = async {
        let (stdout, stderr, status) = tokio::join!(all(stdout), all(stderr), child.wait());
        (stdout + &stderr, status)
    };
    let ended = tokio::time::timeout(limit, ended).await;
    match ended {
        Ok((said, status)) => {
            let status = status.map_err(|error| error.to_string())?;
            Ok(Ended { status, said: last_lines(&said) })
        }
        Err(_) => {
            kill_group(child.id()).await;
            Err(format!("not done after {limit:?}"))
        }
    }
}

async fn all(pipe: Option<impl AsyncRead + Unpin>) -> String {
    let mut bytes = Vec::new();
    if let Some(mut pipe) = pipe {
        // After an error, the output up to that point is used.
        let _ = pipe.read_to_end(&mut bytes).await;
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Kills what is left of the process group that a child of that id leads or led.
pub async fn kill_group(id: Option<u32>) {
    let Some(id) = id else { return };
    // It fails when no process is left, which is as good.
    send_signal("KILL", &format!("-{id}")).await;
}

/// Sends a signal to a process, or to the group of `-ID`; tells whether there was one.
///
/// The shell does it, because slim machines have no program `kill`.
pub(crate) async fn send_signal(signal: &str, process: &str) -> bool {
    let command = format!("kill -{signal} {process}");
    let sent = Command::new("sh").args(["-c", &command]).stderr(Stdio::null()).status().await;
    sent.is_ok_and(|status| status.success())
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    lines[lines.len().saturating_sub(LINE_COUNT_MAX)..].join("\n    ")
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn run_here(command: &str, limit: Duration) -> Result<Ended, String> {
        run(command, Path::new("."), &[("NAME", "value")], limit).await
    }

    #[tokio::test]
    async fn output_and_status_are_returned() {
        let ended = run_here("echo $NAME; echo b >&2; exit 3", Duration::from_secs(60)).await;
        let ended = ended.expect("started");
        assert_eq!(ended.status.code(), Some(3));
        assert_eq!(ended.said, "value\n    b");
    }

    #[tokio::test]
    async fn a_command_that_exceeds_its_limit_is_killed() {
        let ended = run_here("sleep 600 & sleep 600", Duration::from_millis(50)).await;
        assert!(ended.is_err_and(|error| error.contains("not done")));
    }
}
