//! The command that `dev` runs: it gets the signals of this process, and does not outlive it.

use crate::os::system::{has_terminal, is_signal_ignored};
use libc::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
use rustix::process::{self, Pid, Resource, Rlimit, Signal};
use std::io::{self, PipeWriter, Write};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::{mem, ptr};
use tracing::warn;

const FORWARDED: [i32; 6] = [SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2];
/// Added to the number of a signal that has ended a process, as in a shell.
const SIGNAL_BASE: u8 = 128;
/// Reads whom to kill, and does so when its input ends. No system call does that on every Unix.
const WATCH_SCRIPT: &str = r#"read -r target || exit; read -r _; kill -s KILL -- "$target" &&
echo 'ticketing-server: `dev` was killed, so its command is killed too' >&2"#;
/// Ends with its input or by a signal. Some shells ignore QUIT, and others would dump core.
const WITNESS_SCRIPT: &str = "trap 'exit 131' QUIT; read -r _";

// The signals that have come and were not yet taken, as one bit each.
static FROM_TERMINAL: AtomicU32 = AtomicU32::new(0);
static FROM_OTHERS: AtomicU32 = AtomicU32::new(0);

/// What a command inherits from the caller, and a server changes for itself.
pub(crate) struct Inherited {
    /// Those that the caller has not ignored.
    signals: Vec<i32>,
    open_files: Rlimit,
}

impl Inherited {
    /// Call this before the process is prepared for a server.
    pub(crate) fn find() -> Self {
        let signals = FORWARDED.into_iter().filter(|signal| !is_signal_ignored(*signal)).collect();
        Self { signals, open_files: process::getrlimit(Resource::Nofile) }
    }
}

/// Takes the signals of this process, for a command that is yet to start.
pub(crate) struct Launcher(Inherited);

impl Launcher {
    pub(crate) fn new(inherited: Inherited) -> io::Result<Self> {
        // SAFETY: zeros are a valid action, and the handler only changes atomic numbers.
        unsafe {
            // While CHLD is ignored, the kernel discards the exit status of children.
            libc::signal(libc::SIGCHLD, libc::SIG_DFL);
            let mut action: libc::sigaction = mem::zeroed();
            action.sa_sigaction = record_signal as extern "C" fn(_, _, _) as libc::sighandler_t;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_RESTART;
            for signal in &inherited.signals {
                if libc::sigaction(*signal, &raw const action, ptr::null_mut()) != 0 {
                    return Err(io::Error::last_os_error());
                }
            }
        }
        Ok(Self(inherited))
    }

    /// The exit code for a signal that has come, after which no command should start.
    pub(crate) fn interruption(&mut self) -> Option<u8> {
        signals_in(FROM_TERMINAL.load(Relaxed) | FROM_OTHERS.load(Relaxed)).next().map(code_of)
    }

    /// On a terminal the command stays in the caller's job, to share its input, Ctrl-C and Ctrl-Z.
    /// Elsewhere it gets a group of its own, so that a signal to the job reaches it only once.
    pub(crate) fn start(self, mut command: Command) -> io::Result<Child> {
        let has_own_group = !has_terminal();
        if has_own_group {
            command.process_group(0);
        }

        let watcher = Watcher::start()
            .inspect_err(|error| warn!(%error, "no /bin/sh, so the command may outlive `dev`"))
            .ok();
        let mut input = watcher.as_ref().map(|watcher| watcher.input.try_clone()).transpose()?;
        let prepare = move || {
            let _ = process::setrlimit(Resource::Nofile, self.0.open_files);
            // The new process names itself, so it is watched from its first instruction on.
            let id = process::getpid().as_raw_pid();
            let target = if has_own_group { -id } else { id };
            input.as_mut().map_or(Ok(()), |input| writeln!(input, "{target}"))
        };
        // SAFETY: the closure makes system calls, and neither allocates nor locks.
        unsafe { command.pre_exec(prepare) };

        let process = command.spawn()?;
        // It starts after the command, so the command gets all that it gets.
        let witness = if has_own_group { None } else { Witness::start() };
        Ok(Child { process, has_own_group, witness, witnessed: 0, _watcher: watcher })
    }
}

/// A running command. Dropping it kills the command.
pub(crate) struct Child {
    process: std::process::Child,
    has_own_group: bool,
    witness: Option<Witness>,
    /// The signals to the job that a witness has shown, and that were not yet taken.
    witnessed: u32,
    _watcher: Option<Watcher>,
}

impl Child {
    /// Passes on the signals that have come. Returns the exit code once the command has ended.
    pub(crate) fn poll(&mut self) -> io::Result<Option<u8>> {
        if let Some(status) = self.process.try_wait()? {
            return Ok(Some(code_of_status(status)));
        }
        let from_terminal = FROM_TERMINAL.swap(0, Relaxed);
        let from_others = FROM_OTHERS.swap(0, Relaxed);
        if from_terminal | from_others == 0 {
            return Ok(None);
        }
        let missed = if self.has_own_group { from_terminal } else { 0 };
        self.witnessed |= self.ask_witness().map_or(0, |signal| 1 << signal);
        let signals = signals_in((missed | from_others) & !self.witnessed);
        self.witnessed &= !(from_terminal | from_others);
        signals.filter_map(Signal::from_named_raw).for_each(|signal| self.send(signal));
        Ok(None)
    }

    /// Replaces the witness. Returns the signal that it got, if the command is in the same job.
    fn ask_witness(&mut self) -> Option<i32> {
        let witness = self.witness.take()?;
        self.witness = Witness::start();
        // SAFETY: reads two numbers.
        let is_in_job =
            unsafe { libc::getpgid(self.process.id().cast_signed()) == libc::getpgrp() };
        let signal = witness.end();
        if is_in_job { signal } else { None }
    }

    /// The command must not have been reaped, because its id could then be another's.
    fn send(&self, signal: Signal) {
        let send =
            if self.has_own_group { process::kill_process_group } else { process::kill_process };
        let _ = send(Pid::from_child(&self.process), signal);
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if let Ok(None) = self.process.try_wait() {
            self.send(Signal::KILL);
        }
    }
}

/// A shell that kills the command if this process ends without dropping the watcher.
struct Watcher {
    shell: std::process::Child,
    input: PipeWriter,
}

impl Watcher {
    fn start() -> io::Result<Self> {
        let (output, input) = io::pipe()?;
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", WATCH_SCRIPT]).env_clear().stdin(output).stdout(Stdio::null());
        Ok(Self { shell: shell.process_group(0).spawn()?, input })
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        let _ = self.shell.kill().and_then(|()| self.shell.wait());
    }
}

/// A shell in the caller's job. A process is not told whether a signal was sent to it or to its
/// whole job, as by `kill %1`. Only the second ends the witness.
struct Witness(std::process::Child);

impl Witness {
    fn start() -> Option<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", WITNESS_SCRIPT]).env_clear().stdin(Stdio::piped());
        shell.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok().map(Self)
    }

    /// Ends its input, and returns the signal that has come before, if any.
    fn end(mut self) -> Option<i32> {
        // It may have been stopped with the job.
        let _ = process::kill_process(Pid::from_child(&self.0), Signal::CONT);
        let code = code_of_status(self.0.wait().ok()?);
        FORWARDED.into_iter().find(|signal| code_of(*signal) == code)
    }
}

impl Drop for Witness {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

extern "C" fn record_signal(signal: i32, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
    // SAFETY: with `SA_SIGINFO`, the kernel passes a valid structure.
    let is_for_job = has_reached_job(signal, unsafe { &*info });
    (if is_for_job { &FROM_TERMINAL } else { &FROM_OTHERS }).fetch_or(1 << signal, Relaxed);
}

/// Whether the terminal has sent the signal to all processes of this job.
#[cfg(target_os = "linux")]
fn has_reached_job(signal: i32, info: &libc::siginfo_t) -> bool {
    // A hangup goes to the leader of the session alone.
    // SAFETY: reads two numbers. The session is 0 if its leader is outside the PID namespace.
    let is_leader = || unsafe { libc::getsid(0) == libc::getpid() };
    info.si_code == libc::SI_KERNEL && !(signal == SIGHUP && is_leader())
}

/// Other systems do not tell. So the signals that keys make are the terminal's, unless the caller
/// has sent them.
#[cfg(not(target_os = "linux"))]
fn has_reached_job(signal: i32, info: &libc::siginfo_t) -> bool {
    // SAFETY: these signals have a sender.
    matches!(signal, SIGINT | SIGQUIT) && unsafe { info.si_pid() != libc::getppid() }
}

fn signals_in(bits: u32) -> impl Iterator<Item = i32> {
    FORWARDED.into_iter().filter(move |signal| bits & (1 << signal) != 0)
}

fn code_of_status(status: ExitStatus) -> u8 {
    status.signal().map_or(status.code().unwrap_or(1) as u8, code_of)
}

fn code_of(signal: i32) -> u8 {
    SIGNAL_BASE.saturating_add(signal as u8)
}
