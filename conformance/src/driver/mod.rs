//! A client's driver process. Each command has a tag, which its outcome repeats.

pub mod registry;

use crate::clock;
use crate::failure::{Check, Failure, fail, unhex};
use crate::limits::{DRIVER_EXIT_LIMIT, LOG_LINE_COUNT_MAX, LOG_TAIL_LINE_COUNT, STEP_LIMIT};
use crate::process::shell::{kill_group, send_signal};
use crate::process::usage::{self, Usage};
use std::collections::{HashMap, VecDeque};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

const STOP_POLL: Duration = Duration::from_millis(5);
/// What a failure has seen if the driver ended before an outcome.
pub(crate) const ENDED: &str = "the driver ended";
/// What precedes the key in the warning of a long wait.
pub(crate) const WAIT_WARNING: &str = "still waiting for \"";
/// What precedes the key in the line about a lock that was lost under a block.
pub(crate) const LOSS_WARNING: &str = "the lock on \"";

/// Names and values of environment variables.
pub(crate) type Variables = Vec<(&'static str, String)>;

pub(crate) struct Driver {
    /// The command that has started it, its directory, and its additional variables.
    origin: (String, PathBuf, Variables),
    commands: mpsc::UnboundedSender<String>,
    shared: Arc<Shared>,
    child: Child,
    tasks: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    /// Commands without an outcome.
    waiting: Mutex<Waiting>,
    /// Outcomes that match no command.
    stray: Mutex<Vec<String>>,
    /// The last lines of stderr.
    log: Mutex<VecDeque<String>>,
    /// The lines of stderr that warn of a long wait or a lost lock.
    warnings: Mutex<Vec<Outcome>>,
    /// Commands and outcomes of each running scenario, by tag prefix.
    transcripts: Mutex<HashMap<String, Vec<String>>>,
}

#[derive(Default)]
struct Waiting {
    by_tag: HashMap<String, oneshot::Sender<Outcome>>,
    ended: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Outcome {
    /// The outcome without its tag.
    pub(crate) text: String,
    /// When it was read.
    pub(crate) at: Instant,
}

/// A command whose outcome is pending.
pub(crate) struct Pending {
    /// Later commands use this tag to name their ticket, target or broker.
    pub(crate) tag: String,
    /// When the command was sent.
    pub(crate) at: Instant,
    command: String,
    outcome: oneshot::Receiver<Outcome>,
    shared: Arc<Shared>,
}

impl Driver {
    /// Starts `command` with `sh -c`.
    pub(crate) fn start(command: &str, directory: &Path) -> std::io::Result<Self> {
        Self::start_with(command, directory, Vec::new())
    }

    /// Like [`Self::start`], with additional environment variables.
    pub(crate) fn start_with(
        command: &str,
        directory: &Path,
        variables: Variables,
    ) -> std::io::Result<Self> {
        let mut child = Command::new("sh")
            .args(["-c", command])
            .current_dir(directory)
            .env_remove("TICKETING_CLIENT_NAME")
            .envs(variables.clone())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()?;
        let shared = Arc::new(Shared::default());
        let (commands, queue) = mpsc::unbounded_channel();
        let missing = || std::io::Error::other("the driver has no pipes");
        let tasks = vec![
            tokio::spawn(write_commands(child.stdin.take().ok_or_else(missing)?, queue)),
            tokio::spawn(read_outcomes(
                child.stdout.take().ok_or_else(missing)?,
                Arc::clone(&shared),
            )),
            tokio::spawn(read_log(child.stderr.take().ok_or_else(missing)?, Arc::clone(&shared))),
        ];
        let origin = (command.to_owned(), directory.to_owned(), variables);
        Ok(Self { origin, commands, shared, child, tasks })
    }

    /// Starts another process of the same driver.
    pub(crate) fn another(&self) -> std::io::Result<Self> {
        Self::start_with(&self.origin.0, &self.origin.1, self.origin.2.clone())
    }

    /// Sends a signal to all processes of the driver. After `STOP` it waits for all their threads,
    /// which run on until one of them is scheduled to take the signal.
    pub(crate) async fn signal(&self, name: &str) -> Check {
        let id = match self.child.id() {
            Some(id) if send_signal(name, &format!("-{id}")).await => id,
            _ => return fail(format!("a driver that gets SIG{name}"), "it has ended"),
        };
        let end = clock::now() + STEP_LIMIT;
        while name == "STOP" && usage::is_running(id) {
            if clock::now() > end {
                return fail("a stopped driver", format!("it runs after {STEP_LIMIT:?}"));
            }
            tokio::time::sleep(STOP_POLL).await;
        }
        Ok(())
    }

    /// Starts to record commands and outcomes whose tags begin with `prefix-`.
    pub(crate) fn record(&self, prefix: &str) {
        lock(&self.shared.transcripts).insert(prefix.to_owned(), Vec::new());
    }

    /// Returns the recorded lines and stops recording.
    pub(crate) fn take_transcript(&self, prefix: &str) -> Vec<String> {
        lock(&self.shared.transcripts).remove(prefix).unwrap_or_default()
    }

    /// Sends a command. `rest` follows its verb and tag.
    pub(crate) fn send(&self, verb: &str, tag: String, rest: &str) -> Pending {
        let command = format!("{verb} {tag} {rest}").trim_end().to_owned();
        let (sender, outcome) = oneshot::channel();
        {
            let mut waiting = lock(&self.shared.waiting);
            if !waiting.ended {
                waiting.by_tag.insert(tag.clone(), sender);
            }
        }
        self.shared.record_line('>', &tag, &command);
        // Fails only if the driver has ended, which the outcome then reports.
        let _ = self.commands.send(format!("{command}\n"));
        Pending { tag, at: clock::now(), command, outcome, shared: Arc::clone(&self.shared) }
    }

    /// Tells whether the driver has closed its output.
    pub(crate) fn has_ended(&self) -> bool {
        lock(&self.shared.waiting).ended
    }

    /// Returns what all processes of the driver use. Works only on Linux.
    pub(crate) fn usage(&self) -> std::io::Result<Usage> {
        let ended = || std::io::Error::other("the driver has ended");
        usage::usage(self.child.id().ok_or_else(ended)?)
    }

    /// Whether this is one of the driver's processes. Works only on Linux.
    pub(crate) fn has_process(&self, pid: u32) -> bool {
        self.child.id().is_some_and(|leader| usage::group_of(pid) == Some(leader))
    }

    /// Returns the last lines of stderr, as the end of a sentence.
    pub(crate) fn log_tail(&self) -> String {
        self.shared.log_tail()
    }

    /// Returns the warnings of one kind for keys that begin with this text.
    pub(crate) fn warnings(&self, kind: &str, key: &str) -> Vec<Outcome> {
        let (warnings, start) = (lock(&self.shared.warnings), format!("{kind}{key}"));
        warnings.iter().filter(|line| line.text.contains(&start)).cloned().collect()
    }

    pub(crate) fn stray(&self) -> Vec<String> {
        lock(&self.shared.stray).clone()
    }

    /// Closes the driver's input. The driver must then exit with status 0, or it is killed.
    pub(crate) async fn finish(mut self) -> Check {
        drop(self.commands);
        let expected = "end of stdin: brokers closed, exit status 0";
        let check = match tokio::time::timeout(DRIVER_EXIT_LIMIT, self.child.wait()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => fail(expected, format!("{status}{}", self.shared.log_tail())),
            Ok(Err(error)) => fail(expected, error.to_string()),
            Err(_) => {
                kill_group(self.child.id()).await;
                fail(expected, format!("still running after {DRIVER_EXIT_LIMIT:?}"))
            }
        };
        for task in &self.tasks {
            task.abort();
        }
        check
    }
}

impl Pending {
    pub(crate) async fn outcome(&mut self) -> Check<Outcome> {
        self.outcome_within(STEP_LIMIT).await
    }

    pub(crate) async fn outcome_within(&mut self, limit: Duration) -> Check<Outcome> {
        let expected = format!("an outcome of `{}`", self.command);
        match tokio::time::timeout(limit, &mut self.outcome).await {
            Ok(Ok(outcome)) => Ok(outcome),
            Ok(Err(_)) => fail(expected, format!("{ENDED}{}", self.shared.log_tail())),
            Err(_) => fail(expected, format!("none within {limit:?}")),
        }
    }

    /// Checks that the outcome is exactly `text`.
    pub(crate) async fn expect(&mut self, text: &str) -> Check<Outcome> {
        self.expect_within(STEP_LIMIT, text).await
    }

    pub(crate) async fn expect_within(&mut self, limit: Duration, text: &str) -> Check<Outcome> {
        let outcome = self.outcome_within(limit).await?;
        if outcome.text == text {
            return Ok(outcome);
        }
        Err(self.mismatch(text, &outcome.text))
    }

    /// Checks that the lock was granted with `token`. Returns the reported time until
    /// `valid_before`.
    pub(crate) async fn granted(&mut self, token: u64) -> Check<Duration> {
        let outcome = self.outcome().await?;
        let head = format!("granted token={token} remaining_ms=");
        let number = outcome.text.strip_prefix(&head).and_then(|text| text.parse().ok());
        number.map(Duration::from_millis).ok_or_else(|| self.mismatch(&head, &outcome.text))
    }

    /// Checks that a command with `explain=yes` has failed with `error`, and that the message
    /// contains all `parts`. Returns the message.
    pub(crate) async fn explains(&mut self, error: &str, parts: &[&str]) -> Check<String> {
        let outcome = self.outcome().await?;
        let (head, message) = outcome.text.split_once(" message=").unwrap_or((&outcome.text, ""));
        let message = String::from_utf8_lossy(&unhex(message).unwrap_or_default()).into_owned();
        let is_complete = !message.is_empty() && parts.iter().all(|part| message.contains(part));
        if head.strip_prefix("error ") == Some(error) && is_complete {
            return Ok(message);
        }
        Err(self.mismatch(&format!("error {error} with {parts:?}"), &format!("{head}: {message}")))
    }

    /// Checks that there is no outcome yet.
    pub(crate) fn still_open(&mut self) -> Check {
        match self.outcome.try_recv() {
            Err(oneshot::error::TryRecvError::Empty) => Ok(()),
            Ok(outcome) => Err(self.mismatch("no outcome yet", &outcome.text)),
            Err(oneshot::error::TryRecvError::Closed) => {
                Err(self.mismatch("no outcome yet", ENDED))
            }
        }
    }

    fn mismatch(&self, expected: &str, seen: &str) -> Failure {
        Failure { expected: format!("`{}` → {expected}", self.command), seen: seen.to_owned() }
    }
}

impl Shared {
    fn record_line(&self, direction: char, tag: &str, line: &str) {
        let prefix = tag.split_once('-').map_or(tag, |(prefix, _)| prefix);
        if let Some(transcript) = lock(&self.transcripts).get_mut(prefix) {
            transcript.push(format!("{direction} {line}"));
        }
    }

    fn log_tail(&self) -> String {
        let log = lock(&self.log);
        if log.is_empty() {
            return String::new();
        }
        let lines: Vec<&str> = log.iter().map(String::as_str).collect();
        let is_report = |line: &&str| line.contains("Sanitizer") || line.contains("DATA RACE");
        if let Some(start) = lines.iter().position(is_report) {
            // UBSan only names itself in the summary, which follows the error's own line.
            return format!("; its report:\n{}", lines[start.saturating_sub(1)..].join("\n"));
        }
        let tail = &lines[lines.len().saturating_sub(LOG_TAIL_LINE_COUNT)..];
        format!("; its last output: {}", tail.join(" | "))
    }
}

async fn write_commands(mut stdin: ChildStdin, mut queue: mpsc::UnboundedReceiver<String>) {
    while let Some(line) = queue.recv().await {
        if stdin.write_all(line.as_bytes()).await.is_err() || stdin.flush().await.is_err() {
            return;
        }
    }
}

async fn read_outcomes(stdout: impl AsyncRead + Unpin, shared: Arc<Shared>) {
    let mut lines = BufReader::new(stdout).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let at = clock::now();
        let (tag, text) = line.split_once(' ').unwrap_or((&line, ""));
        shared.record_line('<', tag, &line);
        let sender = lock(&shared.waiting).by_tag.remove(tag);
        match sender {
            // The receiver is gone if the scenario has failed.
            Some(sender) => drop(sender.send(Outcome { text: text.to_owned(), at })),
            None => lock(&shared.stray).push(line),
        }
    }
    let mut waiting = lock(&shared.waiting);
    waiting.ended = true;
    waiting.by_tag.clear();
}

async fn read_log(stderr: impl AsyncRead + Unpin, shared: Arc<Shared>) {
    let mut lines = BufReader::new(stderr).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        if line.contains(WAIT_WARNING) || line.contains(LOSS_WARNING) {
            lock(&shared.warnings).push(Outcome { text: line.clone(), at: clock::now() });
        }
        let mut log = lock(&shared.log);
        if log.len() == LOG_LINE_COUNT_MAX {
            log.pop_front();
        }
        log.push_back(line);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(script: &str) -> Driver {
        Driver::start(script, Path::new(".")).expect("sh starts")
    }

    #[tokio::test]
    async fn outcomes_match_their_commands_in_any_order() {
        let driver = start("read a; read b; echo t2 two; echo t1 one");
        let mut first = driver.send("x", "t1".into(), "");
        let mut second = driver.send("x", "t2".into(), "y=1");
        first.expect("one").await.expect("one");
        assert_eq!(second.expect("one").await.expect_err("other").seen, "two");
        driver.finish().await.expect("exit 0");
    }

    #[tokio::test]
    async fn every_command_fails_if_the_driver_has_ended() {
        let driver = start("read a; echo broken >&2; exit 3");
        let mut pending = driver.send("x", "t1".into(), "");
        let failure = pending.outcome().await.expect_err("ended");
        assert!(failure.seen.contains("the driver ended"), "{failure}");
        let mut late = driver.send("x", "t2".into(), "");
        assert!(late.outcome().await.expect_err("ended").seen.contains("the driver ended"));
        assert!(driver.has_ended());
        assert!(driver.finish().await.expect_err("status").seen.contains("exit status: 3"));
    }

    #[tokio::test]
    async fn outcomes_without_a_command_are_kept() {
        let driver = start("echo t9 what; read a; echo t1 ok; read b");
        driver.send("x", "t1".into(), "").expect("ok").await.expect("ok");
        assert_eq!(driver.stray(), ["t9 what"]);
    }
}
