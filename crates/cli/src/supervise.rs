//! Runs the command and ends it before the lock ends.

use crate::exit::{CANNOT_START, Failure, INTERNAL, NOT_FOUND};
use crate::group::Group;
use crate::messages::Messages;
use crate::settings::TOKEN_VARIABLE;
use crate::signals::Signals;
use crate::sys;
use std::ffi::OsString;
use std::io::ErrorKind;
use std::process::ExitStatus;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep_until};

/// Time from KILL to the end of the lease.
pub(crate) const KILL_MARGIN: Duration = Duration::from_millis(100);
/// Time for killed processes to disappear.
const KILLED_WINDOW: Duration = Duration::from_secs(1);

/// Variables with tokens, of this program and of a server that shares its environment. The command
/// does not get them by default, because its children and its crash reports would have them too.
const SECRETS: [&str; 2] = [TOKEN_VARIABLE, "TICKETING_PEER_TOKEN"];

/// When the command gets TERM and KILL.
#[derive(Clone, Copy)]
pub(crate) struct Deadlines {
    pub(crate) term_at: Instant,
    pub(crate) kill_at: Instant,
}

impl Deadlines {
    /// Computes the times so that the command is dead by `valid_before`.
    pub(crate) fn new(valid_before: Instant, grace: Duration) -> Self {
        let kill_at = valid_before - KILL_MARGIN;
        Self { term_at: kill_at - grace, kill_at }
    }
}

/// The result of running the command.
pub(crate) struct End {
    pub(crate) status: Result<ExitStatus, Failure>,
    /// Whether all processes of its group have ended.
    pub(crate) is_over: bool,
}

/// The stages of ending the command.
enum Stage {
    Running,
    Terminated,
    Killed,
    /// The command survived KILL.
    Stuck,
}

/// Runs a command and watches its deadlines.
pub(crate) struct Supervisor<'a> {
    pub(crate) deadlines: Deadlines,
    pub(crate) signals: &'a mut Signals,
    pub(crate) messages: &'a Messages,
    /// Whether the command gets the client token.
    pub(crate) passes_token: bool,
}

impl Supervisor<'_> {
    /// Runs the command, then ends the processes that it left behind.
    pub(crate) async fn run(self, command: &[OsString], variables: [(&str, String); 2]) -> End {
        sys::adopt_orphans();
        match start(command, variables, self.passes_token) {
            Ok(child) => self.watch(child).await,
            Err(failure) => End { status: Err(failure), is_over: true },
        }
    }

    /// Must not return early: the group would continue without the lock.
    async fn watch(mut self, mut child: Child) -> End {
        let id = child.id().and_then(|id| i32::try_from(id).ok()).expect("it was not waited for");
        let mut group = Group::of_leader(id);
        let status = self.wait(&mut child, &group).await;
        if status.is_err() {
            // The command may still run, and its end could not be noticed.
            group.kill();
        }
        let is_over = self.end_rest(&mut group).await;
        End { status, is_over }
    }

    async fn wait(&mut self, child: &mut Child, group: &Group) -> Result<ExitStatus, Failure> {
        let Deadlines { term_at, kill_at } = self.deadlines;
        let mut stage = Stage::Running;
        loop {
            let next_at = match stage {
                Stage::Running => Some(term_at),
                Stage::Terminated => Some(kill_at),
                Stage::Killed => Some(kill_at + KILLED_WINDOW),
                Stage::Stuck => None,
            };
            tokio::select! {
                biased;
                status = child.wait() => return status.map_err(|error| {
                    let remedy = "do not wait for its children in another process";
                    let problem = format!("cannot wait for the command: {error}; {remedy}");
                    Failure::new(INTERNAL, problem)
                }),
                () = sleep_until(next_at.unwrap_or(kill_at)), if next_at.is_some() => {
                    stage = self.advance(stage, group);
                }
                signal = self.signals.next() => group.signal(signal),
            }
        }
    }

    /// Takes the next step to end the command because the lease is ending.
    fn advance(&self, stage: Stage, group: &Group) -> Stage {
        let (stage, problem) = match stage {
            Stage::Running => {
                group.terminate();
                (Stage::Terminated, "terminating the command; give a longer --lease")
            }
            Stage::Terminated => {
                group.kill();
                (Stage::Killed, "killing the command; give a longer --grace")
            }
            Stage::Killed | Stage::Stuck => {
                let problem = "the command cannot be killed; end it by hand: it may still use what \
                               the lock protects";
                (Stage::Stuck, problem)
            }
        };
        self.messages.say(format_args!("the lease is ending: {problem}"));
        stage
    }

    /// Ends the processes that the command left behind, because they may still use what the lock
    /// protects. Returns whether all have ended.
    async fn end_rest(&mut self, group: &mut Group) -> bool {
        let now = Instant::now();
        if self.ends_before(now, group).await {
            return true;
        }
        let Deadlines { term_at, kill_at } = self.deadlines;
        if now < kill_at {
            group.terminate();
            self.messages
                .say("the command left processes behind: terminating them; make it wait for them");
            if self.ends_before(kill_at.min(now + (kill_at - term_at)), group).await {
                return true;
            }
        }
        group.kill();
        let is_over = self.ends_before(Instant::now() + KILLED_WINDOW, group).await;
        if !is_over {
            self.messages.say(
                "processes that the command left behind cannot be killed; end them by hand: they \
                 may still use what the lock protects, so it is held until its lease ends",
            );
        }
        is_over
    }

    /// Waits for the end of the group and forwards signals. Returns false if it is still alive at
    /// the deadline.
    async fn ends_before(&mut self, deadline: Instant, group: &mut Group) -> bool {
        loop {
            tokio::select! {
                biased;
                is_over = group.ends_before(deadline) => return is_over,
                signal = self.signals.next() => group.signal(signal),
            }
        }
    }
}

/// Starts the command in a new process group.
fn start(
    command: &[OsString],
    variables: [(&str, String); 2],
    passes_token: bool,
) -> Result<Child, Failure> {
    let (program, arguments) = command.split_first().expect("the command line requires one");
    let mut command = Command::new(program);
    for name in SECRETS.into_iter().filter(|name| !passes_token || *name != TOKEN_VARIABLE) {
        command.env_remove(name);
    }
    command.args(arguments).envs(variables).process_group(0);
    sys::kill_with_parent(&mut command);
    command.spawn().map_err(|error| {
        let (code, remedy) = match error.kind() {
            ErrorKind::NotFound => (NOT_FOUND, "check its name and PATH"),
            _ => (CANNOT_START, "check that it is executable"),
        };
        Failure::new(code, format!("cannot run {}: {error}; {remedy}", program.display()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Longer than the test takes.
    const FAR: Duration = Duration::from_secs(100);

    #[tokio::test]
    async fn the_group_is_killed_if_waiting_for_the_command_fails() {
        sys::adopt_orphans();
        let script = "(trap '' TERM; exec sleep 300) & exit 5";
        let variables = [("A", String::new()), ("B", String::new())];
        let child = start(&["sh", "-c", script].map(OsString::from), variables, false);
        let child = child.expect("it runs");
        let id = child.id().and_then(|id| i32::try_from(id).ok()).expect("it was not waited for");
        // SAFETY: plain numbers, and a status that is not asked for.
        let reaped = unsafe { libc::waitpid(id, std::ptr::null_mut(), 0) };
        assert_eq!(reaped, id);
        assert!(sys::signal_group(id, 0).is_ok(), "it left a process behind");

        let messages = Messages::start().expect("a thread");
        let mut signals = Signals::listen().expect("signals");
        let deadlines = Deadlines::new(Instant::now() + FAR, FAR / 2);
        let supervisor = Supervisor {
            deadlines,
            signals: &mut signals,
            messages: &messages,
            passes_token: false,
        };
        let end = supervisor.watch(child).await;
        let failure = end.status.expect_err("the test has reaped it");
        assert_eq!(failure.code, INTERNAL);
        assert!(end.is_over);
        assert!(sys::signal_group(id, 0).is_err(), "nothing is left");
    }
}
