//! System calls for process groups, signals and the terminal.

use rustix::process::{self, Pid, Signal, WaitOptions};
use std::io;
use std::mem::MaybeUninit;
use std::ptr;
use tokio::process::Command;

/// Sends a signal to every process of the group. Signal 0 only checks whether there is one.
pub(crate) fn signal_group(group: i32, signal: i32) -> io::Result<()> {
    let group = group_id(group)?;
    if signal == 0 {
        return Ok(process::test_kill_process_group(group)?);
    }
    let signal = Signal::from_named_raw(signal).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(process::kill_process_group(group, signal)?)
}

/// Makes this process the parent of orphaned descendants, so that it can reap them. Only Linux
/// supports this; elsewhere init reaps them.
pub(crate) fn adopt_orphans() {
    #[cfg(target_os = "linux")]
    let _ = process::set_child_subreaper(Some(process::getpid()));
}

/// Makes the kernel kill the command when this process, or the thread that starts it, ends: no
/// process would watch the command's deadline any more. Only Linux supports this.
pub(crate) fn kill_with_parent(command: &mut Command) {
    #[cfg(target_os = "linux")]
    {
        let parent = process::getpid();
        let ask = move || {
            process::set_parent_process_death_signal(Some(Signal::KILL))?;
            let is_orphan = process::getppid() != Some(parent);
            // The parent ended before `prctl` was called.
            if is_orphan { Err(io::ErrorKind::BrokenPipe.into()) } else { Ok(()) }
        };
        // SAFETY: the closure makes two system calls, and neither allocates nor locks.
        unsafe { command.pre_exec(ask) };
    }
    #[cfg(not(target_os = "linux"))]
    let _ = command;
}

/// Reaps children of this process that were in the group and have ended.
pub(crate) fn reap(group: i32) {
    let Ok(group) = group_id(group) else { return };
    while let Ok(Some(_)) = process::waitpgid(group, WaitOptions::NOHANG) {}
}

/// Whether this process ignores the signal, as after `nohup`.
pub(crate) fn is_ignored(signal: i32) -> bool {
    let mut action = MaybeUninit::<libc::sigaction>::uninit();
    // SAFETY: without a new action the call only fills `action`, which is as large as it expects.
    let result = unsafe { libc::sigaction(signal, ptr::null(), action.as_mut_ptr()) };
    // SAFETY: filled by the call that succeeded.
    result == 0 && unsafe { action.assume_init() }.sa_sigaction == libc::SIG_IGN
}

/// Whether this process is in the foreground of the terminal on standard input.
pub(crate) fn owns_terminal() -> bool {
    // SAFETY: both only read the state of this process and of a descriptor.
    unsafe { libc::tcgetpgrp(libc::STDIN_FILENO) == libc::getpgrp() }
}

/// Puts a group into the foreground of the terminal on standard input.
pub(crate) fn give_terminal_to(group: i32) -> io::Result<()> {
    // Without this, TTOU stops a background process that changes the foreground group.
    let before = change_mask(libc::SIG_BLOCK, libc::SIGTTOU);
    // SAFETY: plain numbers, and a mask that the call only reads.
    unsafe {
        let result = check(libc::tcsetpgrp(libc::STDIN_FILENO, group));
        libc::pthread_sigmask(libc::SIG_SETMASK, &raw const before, ptr::null_mut());
        result
    }
}

/// Lets this thread write to the terminal while the process is in the background. Otherwise, after
/// `stty tostop`, writing would stop the process.
pub(crate) fn block_terminal_output_stops() {
    change_mask(libc::SIG_BLOCK, libc::SIGTTOU);
}

/// Resets the handling of CHLD, which this process inherits from its parent. If CHLD is ignored,
/// the kernel discards the exit status of children. If it is blocked, their end goes unnoticed.
pub(crate) fn expect_children() {
    // SAFETY: sets no handler.
    unsafe { libc::signal(libc::SIGCHLD, libc::SIG_DFL) };
    change_mask(libc::SIG_UNBLOCK, libc::SIGCHLD);
}

/// Blocks or unblocks a signal for this thread. Returns the previous mask.
fn change_mask(how: i32, signal: i32) -> libc::sigset_t {
    let mut changed = MaybeUninit::<libc::sigset_t>::uninit();
    let mut before = MaybeUninit::<libc::sigset_t>::uninit();
    // SAFETY: both sets are live, and each is initialised before it is used: `before` by a call
    // that cannot fail with these arguments.
    unsafe {
        libc::sigemptyset(changed.as_mut_ptr());
        libc::sigaddset(changed.as_mut_ptr(), signal);
        libc::pthread_sigmask(how, changed.as_ptr(), before.as_mut_ptr());
        before.assume_init()
    }
}

/// Returns the group of this process. It is 0 if its leader is outside the PID namespace, which
/// `rustix::process::getpgrp` does not allow for.
pub(crate) fn own_group() -> i32 {
    // SAFETY: reads a number.
    unsafe { libc::getpgrp() }
}

fn check(result: i32) -> io::Result<()> {
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn group_id(group: i32) -> io::Result<Pid> {
    Pid::from_raw(group).ok_or(io::ErrorKind::InvalidInput.into())
}
