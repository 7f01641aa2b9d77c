//! A shell that keeps its directory and variables from one command to the next, and can run
//! commands in the background.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use ticketing_conformance::kill_group;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::time::Instant;

/// Longest run of a command, including compilation.
const COMMAND_LIMIT: Duration = Duration::from_secs(900);
/// Longest time until a background command prints what the page shows.
const START_LIMIT: Duration = Duration::from_secs(300);
/// Pause between two reads of a background command's output.
const LOOK_PAUSE: Duration = Duration::from_millis(20);
/// Everything is killed that still runs this long after SIGTERM.
const END_LIMIT: Duration = Duration::from_secs(10);
/// Begins the line that the shell prints after a command, with the exit status.
const END_MARK: &str = "end-of-command-2f1c ";

/// How a command ended.
pub(super) struct Ended {
    /// Standard output and standard error in one text, as on a terminal.
    pub(super) output: String,
    /// Its exit status.
    pub(super) status: i32,
}

/// A running shell. Dropping it kills the shell.
pub(super) struct Terminal {
    shell: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    /// Directory for the output of background commands.
    logs: PathBuf,
    log_count: usize,
}

impl Terminal {
    /// Starts a shell in `directory`, with only these variables.
    pub(super) fn open(
        directory: &Path,
        logs: &Path,
        variables: &[(String, String)],
    ) -> Result<Self, String> {
        let mut shell = Command::new("bash")
            .args(["--noprofile", "--norc"])
            .current_dir(directory)
            .env_clear()
            .envs(variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("bash: {error}"))?;
        let input = shell.stdin.take().ok_or("a shell without input")?;
        let output = BufReader::new(shell.stdout.take().ok_or("a shell without output")?);
        Ok(Self { shell, input, output, logs: logs.to_owned(), log_count: 0 })
    }

    /// Runs a command and waits for it.
    pub(super) async fn run(&mut self, command: &str) -> Result<Ended, String> {
        let typed =
            format!("{{ {command}\n}} </dev/null 2>&1\nprintf '\\n%s%s\\n' '{END_MARK}' \"$?\"\n");
        self.enter(&typed).await?;
        let mut output = String::new();
        let read = tokio::time::timeout(COMMAND_LIMIT, self.read_to_mark(&mut output)).await;
        let status = read.map_err(|_| format!("not done after {COMMAND_LIMIT:?}: {output}"))??;
        Ok(Ended { output, status })
    }

    /// Starts a command in the background, and waits until `is_started` accepts its output.
    pub(super) async fn start(
        &mut self,
        command: &str,
        is_started: impl Fn(&str) -> bool,
    ) -> Result<(), String> {
        self.log_count += 1;
        let log = self.logs.join(format!("{}.log", self.log_count));
        let end = log.with_extension("end");
        let (to_log, to_end) = (log.display(), end.display());
        // The trap keeps the surrounding shell alive until the command has ended after SIGTERM.
        // Otherwise `close` would not wait for the command.
        let typed = format!(
            "{{ trap : TERM; ( {command}\n) >'{to_log}' 2>&1; echo \"$?\" >'{to_end}'; }} \
             </dev/null &\n"
        );
        self.enter(&typed).await?;
        let start = Instant::now();
        loop {
            let has_ended = end.exists();
            let seen = std::fs::read_to_string(&log).unwrap_or_default();
            if is_started(&seen) {
                return Ok(());
            }
            if has_ended {
                return Err(format!("it ended after this output: {seen}"));
            }
            if start.elapsed() > START_LIMIT {
                return Err(format!("its output after {START_LIMIT:?}: {seen}"));
            }
            tokio::time::sleep(LOOK_PAUSE).await;
        }
    }

    /// Stops the background commands and the shell: first with SIGTERM, and then by force.
    pub(super) async fn close(mut self) {
        let id = self.shell.id();
        // The shell gets the signal too. The trap keeps it alive to wait for the others.
        if self.enter("trap : TERM; kill -TERM 0; wait; exit\n").await.is_ok() {
            let _ = tokio::time::timeout(END_LIMIT, self.shell.wait()).await;
        }
        kill_group(id).await;
    }

    async fn enter(&mut self, text: &str) -> Result<(), String> {
        let written = self.input.write_all(text.as_bytes()).await;
        written.map_err(|error| format!("the shell has ended: {error}"))
    }

    async fn read_to_mark(&mut self, output: &mut String) -> Result<i32, String> {
        loop {
            let mut line = Vec::new();
            let read = self.output.read_until(b'\n', &mut line).await;
            if read.map_err(|error| error.to_string())? == 0 {
                return Err(format!("the shell ended: {output}"));
            }
            let line = String::from_utf8_lossy(&line);
            if let Some(status) = line.strip_prefix(END_MARK) {
                // The shell prints this line end before the mark.
                output.pop();
                return status.trim().parse().map_err(|_| format!("no status: {status}"));
            }
            output.push_str(&line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(directory: &Path) -> Terminal {
        let path = std::env::var("PATH").unwrap_or_default();
        Terminal::open(directory, directory, &[("PATH".into(), path)]).expect("a shell")
    }

    #[tokio::test]
    async fn directory_and_variables_persist_and_the_status_is_returned() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut terminal = open(directory.path());
        let ended = terminal.run("mkdir a && cd a && b=1 # why").await.expect("runs");
        assert_eq!((&*ended.output, ended.status), ("", 0));
        let ended = terminal.run("basename \"$PWD\"; printf $b >&2; false").await.expect("runs");
        assert_eq!((&*ended.output, ended.status), ("a\n1", 1));
        terminal.close().await;
    }

    #[tokio::test]
    async fn background_commands_end_with_the_terminal() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut terminal = open(directory.path());
        let command =
            "trap 'sleep 0.2; echo bye >end; exit' TERM; echo up; while :; do sleep 0.01; done";
        terminal.start(command, |seen| seen == "up\n").await.expect("starts");
        terminal.close().await;
        let end = std::fs::read_to_string(directory.path().join("end"));
        assert_eq!(end.ok().as_deref(), Some("bye\n"));
    }
}
