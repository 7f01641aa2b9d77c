//! Starts the command, and stops or kills it together with its descendants.

use super::job::Job;
use super::signals::{Received, SIGCONT, SIGKILL, SIGTERM};
use crate::exit::{Failure, INTERNAL};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ffi::OsString;
use std::os::windows::process::CommandExt;
use std::process::{Child, Command, ExitStatus};
use windows_sys::Win32::System::Console::{CTRL_BREAK_EVENT, GenerateConsoleCtrlEvent};
use windows_sys::Win32::System::Threading::{CREATE_NEW_PROCESS_GROUP, CREATE_SUSPENDED};

/// The exit code of a killed command, as in a Unix shell.
const KILLED: u32 = 128 + SIGKILL as u32;

/// An environment variable for the command. A value of `None` unsets it.
pub(crate) type Variable = (&'static str, Option<String>);

/// Which of the command's processes to signal or wait for. Windows ignores this: waiting and
/// killing always cover the whole job object, so no daemon survives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    Command,
    Group,
    Session,
    All,
}

pub(crate) struct Processes {
    command: Child,
    status: Option<ExitStatus>,
    job: Job,
}

impl Processes {
    /// Starts the command in a job object. It also gets its own process group, so that we can send
    /// it Ctrl-Break without affecting the rest of the console.
    pub(crate) fn start(
        words: &[OsString],
        variables: &[Variable],
        _front: Option<Infallible>,
    ) -> Result<Self, Failure> {
        let unwatched = |error| {
            let remedy = "if a sandbox forbids job objects, run ticketing outside it";
            Failure::new(
                INTERNAL,
                format!("cannot add the command to a Windows job object: {error}; {remedy}"),
            )
        };
        let job = Job::new().map_err(unwatched)?;
        let mut command = spawn_suspended(words, variables)?;
        if let Err(error) = job.run(&command) {
            let _ = command.kill();
            return Err(unwatched(error));
        }
        Ok(Self { command, status: None, job })
    }

    /// Returns the command's exit status, once [`reap`](Self::reap) has collected it.
    pub(crate) fn status(&self) -> Option<ExitStatus> {
        self.status
    }

    /// Finds out whether the command has ended.
    pub(crate) fn reap(&mut self) {
        self.status = self.status.or_else(|| self.command.try_wait().ok().flatten());
    }

    /// Whether the command and all its descendants have ended.
    pub(crate) fn have_ended(&mut self, _: Reach) -> bool {
        self.reap();
        self.status.is_some() && self.job.is_empty()
    }

    /// Returns the programs of the command and its descendants, or none if they can't be listed.
    pub(crate) fn programs(&self, _: Reach) -> BTreeSet<String> {
        self.job.programs().unwrap_or_default()
    }

    /// Kills the job object for SIGKILL. For any other termination signal, sends Ctrl-Break if the
    /// command is still running.
    pub(crate) fn signal(&mut self, number: i32, _: Reach) {
        self.reap();
        if number == SIGKILL {
            self.job.kill(KILLED);
        } else if number != SIGCONT && self.status.is_none() {
            // The command must still be running, or the whole console might get the event. Without
            // a console the call fails, but the job is still killed before the lease ends.
            // SAFETY: the call takes only integers.
            unsafe { GenerateConsoleCtrlEvent(CTRL_BREAK_EVENT, self.command.id()) };
        }
    }

    pub(crate) fn forward(&mut self, signal: Received, reach: Reach) {
        self.signal(signal.number, reach);
    }

    /// Does nothing, because no console event corresponds to SIGTERM.
    pub(crate) const fn record_stop(&mut self) {}

    pub(crate) fn complete_stop(&mut self, reach: Reach) {
        self.signal(SIGTERM, reach);
    }
}

fn spawn_suspended(words: &[OsString], variables: &[Variable]) -> Result<Child, Failure> {
    let (program, arguments) = words.split_first().expect("the command line requires one");
    let mut command = Command::new(program);
    command.args(arguments).creation_flags(CREATE_NEW_PROCESS_GROUP | CREATE_SUSPENDED);
    for (name, value) in variables {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }

    let remedy = "check its name and PATH; for a script, include the `.cmd` extension";
    command.spawn().map_err(|error| Failure::of_start(program, &error, remedy))
}
