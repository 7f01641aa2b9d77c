//! Runs the command of `dev -- COMMAND`, forwards signals to it, and kills it if this process dies.
//!
//! A small shell runs beside the command and watches a pipe from `dev`. If `dev` dies, the pipe
//! closes and the shell kills the command.

use crate::log_targets;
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
/// A process killed by a signal gets this exit code plus the signal number, as in a shell.
const SIGNAL_BASE: u8 = 128;
/// A script that reads a process or group id, and kills that target when its input closes. Unix has
/// no portable system call for killing a child when its parent dies.
const WATCH_SCRIPT: &str = r#"read -r target || exit; read -r _; kill -s KILL -- "$target" &&
echo 'ticketing-server: `dev` was killed, so its command is killed too' >&2"#;
/// The script that a [`Witness`] runs until its input closes or a signal arrives. It traps SIGQUIT,
/// which some shells would ignore and others would dump core on.
const WITNESS_SCRIPT: &str = "trap 'exit 131' QUIT; read -r _";

// Bit sets of the signals that have arrived but that `Child::poll` hasn't handled yet.
static FROM_TERMINAL: AtomicU32 = AtomicU32::new(0);
static FROM_OTHERS: AtomicU32 = AtomicU32::new(0);

/// The process settings that the command should inherit, saved before the server changes them.
pub(crate) struct Inherited {
    /// The signals to forward, which excludes any that were ignored when this process started.
    signals: Vec<i32>,
    open_files: Rlimit,
}

impl Inherited {
    /// Captures the settings. Call this before the server sets up signals or raises the file limit.
    pub(crate) fn find() -> Self {
        let signals = FORWARDED.into_iter().filter(|signal| !is_signal_ignored(*signal)).collect();
        Self { signals, open_files: process::getrlimit(Resource::Nofile) }
    }
}

/// Catches this process's signals on behalf of a command that hasn't been started yet.
pub(crate) struct Launcher(Inherited);

impl Launcher {
    pub(crate) fn new(inherited: Inherited) -> io::Result<Self> {
        // SAFETY: an all-zero `sigaction` is valid, and the handler is async-signal-safe.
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

    /// Returns an exit code if a signal has already arrived. The command shouldn't be started then.
    pub(crate) fn interruption(&mut self) -> Option<u8> {
        signals_in(FROM_TERMINAL.load(Relaxed) | FROM_OTHERS.load(Relaxed)).next().map(code_of)
    }

    /// Starts the command. On a terminal it stays in the caller's job, to share its input, Ctrl-C
    /// and Ctrl-Z. Otherwise it gets its own process group, so that a signal sent to the job
    /// reaches it only once.
    pub(crate) fn start(self, mut command: Command) -> io::Result<Child> {
        let has_own_group = !has_terminal();
        if has_own_group {
            command.process_group(0);
        }

        let watcher = Watcher::start()
            .inspect_err(|error| {
                warn!(
                    target: log_targets::CHILD,
                    %error,
                    "cannot run /bin/sh, so the command may outlive `dev`"
                )
            })
            .ok();
        let mut input = watcher.as_ref().map(|watcher| watcher.input.try_clone()).transpose()?;
        let prepare = move || {
            let _ = process::setrlimit(Resource::Nofile, self.0.open_files);
            // Send the id before `exec`, so the watcher has it by the time the command runs.
            let id = process::getpid().as_raw_pid();
            let target = if has_own_group { -id } else { id };
            input.as_mut().map_or(Ok(()), |input| writeln!(input, "{target}"))
        };
        // SAFETY: the closure only formats an integer and makes system calls, so it neither
        // allocates nor takes a lock that another thread could have held at the fork.
        unsafe { command.pre_exec(prepare) };

        let process = command.spawn()?;
        // Start the witness last, so that any signal it sees has also reached the command.
        let witness = if has_own_group { None } else { Witness::start() };
        Ok(Child { process, has_own_group, witness, witnessed: 0, _watcher: watcher })
    }
}

/// A running command. Dropping it kills the command.
pub(crate) struct Child {
    process: std::process::Child,
    has_own_group: bool,
    witness: Option<Witness>,
    /// Bit set of signals that a [`Witness`] saw reach the whole job, and that `poll` hasn't
    /// handled yet. The command already got them, so they must not be forwarded.
    witnessed: u32,
    _watcher: Option<Watcher>,
}

impl Child {
    /// Forwards pending signals to the command. Returns its exit code once it has exited.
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

    /// Replaces the [`Witness`] with a new one. Returns the signal that the old one received,
    /// provided that the command is still in our process group and so received it too.
    fn ask_witness(&mut self) -> Option<i32> {
        let witness = self.witness.take()?;
        self.witness = Witness::start();
        // SAFETY: `getpgid` and `getpgrp` have no preconditions.
        let is_in_job =
            unsafe { libc::getpgid(self.process.id().cast_signed()) == libc::getpgrp() };
        let signal = witness.end();
        if is_in_job { signal } else { None }
    }

    /// Signals the command. It must not have been reaped yet, or its PID might have been reused.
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

/// An idle shell in the caller's job that detects signals sent to the whole job, as by `kill %1`.
/// Our handler can't tell them from signals sent to this process alone, which the shell never gets.
struct Witness(std::process::Child);

impl Witness {
    fn start() -> Option<Self> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", WITNESS_SCRIPT]).env_clear().stdin(Stdio::piped());
        shell.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok().map(Self)
    }

    /// Closes the shell's input and waits for it to exit. Returns the signal it received, if any.
    fn end(mut self) -> Option<i32> {
        // Resume the shell, in case it was suspended along with the job.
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
    // If we lead the session, a terminal hangup is sent to us alone, not to the whole job.
    // SAFETY: both are plain system calls without preconditions, so a signal handler may make them.
    // `getsid` returns 0 if the session leader is outside our PID namespace.
    let is_leader = || unsafe { libc::getsid(0) == libc::getpid() };
    info.si_code == libc::SI_KERNEL && !(signal == SIGHUP && is_leader())
}

/// Guesses whether the terminal sent the signal to the whole job, which only Linux reports. SIGINT
/// and SIGQUIT are assumed to come from the keyboard, unless our parent sent them.
#[cfg(not(target_os = "linux"))]
fn has_reached_job(signal: i32, info: &libc::siginfo_t) -> bool {
    // SAFETY: on macOS, `si_pid` is always initialised, and `getppid` is async-signal-safe.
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
