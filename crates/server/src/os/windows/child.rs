//! Runs the command of `dev -- COMMAND`. It shares our console, so Ctrl-C needs no forwarding.
//!
//! If `dev` dies, a job object kills the command.

use super::signals::{Signal, Signals};
use crate::log_targets;
use std::io::{self, ErrorKind};
use std::path::{self, PathBuf};
use std::process::Command;
use std::task::{Context, Waker};
use std::{env, ptr};
use tracing::warn;
use windows_sys::Win32::System::JobObjects::{
    AssignProcessToJobObject, CreateJobObjectW, JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE,
    JOBOBJECT_EXTENDED_LIMIT_INFORMATION, JobObjectExtendedLimitInformation,
    SetInformationJobObject,
};
use windows_sys::Win32::System::Threading::GetCurrentProcess;

/// The exit code after Ctrl-C, as in a Unix shell.
const INTERRUPTED: u8 = 130;

/// Empty on Windows, where the server changes no process settings that the command would inherit.
pub(crate) struct Inherited;

impl Inherited {
    pub(crate) fn find() -> Self {
        Self
    }
}

/// Catches console events on behalf of a command that hasn't been started yet.
pub(crate) struct Launcher(Vec<Signal>);

impl Launcher {
    pub(crate) fn new(_: Inherited) -> io::Result<Self> {
        Signals::listen()?.listen_for_stops().map(Self)
    }

    /// Returns an exit code if an event has already arrived. The command shouldn't be started then.
    pub(crate) fn interruption(&mut self) -> Option<u8> {
        let context = &mut Context::from_waker(Waker::noop());
        self.0.iter_mut().any(|stop| stop.poll(context).is_ready()).then_some(INTERRUPTED)
    }

    pub(crate) fn start(self, mut command: Command) -> io::Result<Child> {
        if let Err(error) = end_descendants_with_this_process() {
            warn!(
                target: log_targets::WINDOWS_CHILD,
                %error,
                "cannot set up a Windows job object, so the command may outlive `dev`"
            );
        }
        let process = match command.spawn() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                as_script(&command).ok_or(error)?.spawn()?
            }
            process => process?,
        };
        Ok(Child { process, _stops: self.0 })
    }
}

/// A running command. Dropping it kills the command.
pub(crate) struct Child {
    process: std::process::Child,
    /// Keeps the listeners alive. Without them, a console event would terminate this process.
    _stops: Vec<Signal>,
}

impl Child {
    /// Returns the command's exit code once it has exited. Codes outside 0 to 255 become 255.
    pub(crate) fn poll(&mut self) -> io::Result<Option<u8>> {
        let code = self.process.try_wait()?.and_then(|status| status.code());
        Ok(code.map(|code| u8::try_from(code).unwrap_or(u8::MAX)))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let _ = self.process.kill();
    }
}

/// Finds `npm.cmd` for `npm`, as a shell does. The standard library looks only for `.exe`.
fn as_script(command: &Command) -> Option<Command> {
    let path = env::var_os("PATH").unwrap_or_default();
    let folders = [PathBuf::new()].into_iter().chain(env::split_paths(&path));
    let mut files = folders.flat_map(|folder| {
        [".cmd", ".bat"].map(|ending| {
            let mut file = folder.join(command.get_program());
            file.as_mut_os_string().push(ending);
            file
        })
    });

    let mut script = Command::new(path::absolute(files.find(|file| file.is_file())?).ok()?);
    script.args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => script.env(name, value),
            None => script.env_remove(name),
        };
    }
    Some(script)
}

/// Puts this process into a job object, which its children inherit. When this process exits, the
/// job's only handle is closed and the system kills them.
fn end_descendants_with_this_process() -> io::Result<()> {
    let mut limits = JOBOBJECT_EXTENDED_LIMIT_INFORMATION::default();
    limits.BasicLimitInformation.LimitFlags = JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE;
    let class = JobObjectExtendedLimitInformation;
    let size = size_of_val(&limits) as u32;
    // SAFETY: the handle is checked for null, and `limits` has the type that `class` requires.
    let is_in_job = unsafe {
        let job = CreateJobObjectW(ptr::null(), ptr::null());
        !job.is_null()
            && SetInformationJobObject(job, class, (&raw const limits).cast(), size) != 0
            && AssignProcessToJobObject(job, GetCurrentProcess()) != 0
    };
    if is_in_job { Ok(()) } else { Err(io::Error::last_os_error()) }
}
