//! Splits `ticketing lock` into two processes on Linux.
//!
//! The *front* is the process that the caller started. It only forwards signals and waits, so a
//! shell may stop or kill it at any time. Its child, the *keeper*, holds the lock and runs the
//! command. The keeper leaves the caller's session, so it can keep watching the lease when the
//! caller's job is stopped. Its only descendants are the command's processes.
//!
//! The keeper is a subreaper, so it can find every process of the command in `/proc`.
//! `supervise.rs` decides when to signal them. A search of `/proc` can miss a process whose parent
//! is just ending, so the keeper counts each of its children as running until it has reaped that
//! child.
//!
//! If the keeper itself is killed, the kernel kills the command and its process group, through
//! pipes that signal them when they close (`sys.rs`). The pipes also close at a normal exit, so the
//! keeper must not exit while that group still has work to do. We don't use cgroups, because cron
//! jobs often lack the rights.

use crate::descendants::Process;
use crate::exit;
use crate::signals::{self, Received};
use crate::sys::{self, Origin, Reaped, SignalSet};
use crate::terminal::Terminal;
use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitCode, ExitStatus};

/// The role of this process after [`split`].
pub(crate) enum Role {
    /// The process wasn't split, because the system can't track descendants or no command is run.
    Alone,
    Front(Front),
    Keeper(Keeper),
}

/// The keeper process's link to its parent, the front process.
pub(crate) struct Keeper {
    /// Receives the signals that the front process forwards. Reaches EOF when the front exits.
    pub(crate) relay: UnixStream,
    /// The front process's details, read just before the fork.
    pub(crate) front: Process,
}

pub(crate) struct Front {
    keeper: i32,
    relay: UnixStream,
    awaited: SignalSet,
    is_session_leader: bool,
    /// The controlling terminal, if this process started in the foreground.
    terminal: Option<Terminal>,
}

/// Forks the keeper process if the system supports it. Must be called before any thread is started.
pub(crate) fn split() -> io::Result<Role> {
    let Some(front) = Process::own() else { return Ok(Role::Alone) };
    if !sys::can_adopt_orphans() {
        return Ok(Role::Alone);
    }

    let (relay, keepers_end) = UnixStream::pair()?;
    relay.set_nonblocking(true)?;
    keepers_end.set_nonblocking(true)?;
    let terminal = Terminal::if_in_foreground();

    let awaited = SignalSet::of(signals::forwarded().chain([libc::SIGCHLD]));
    let before = awaited.block();
    let Some(keeper) = sys::fork()? else {
        before.set_as_mask();
        // Rename the keeper, so that `pkill ticketing` only matches the front process.
        sys::set_name(c"lock-keeper");
        return Ok(Role::Keeper(Keeper { relay: keepers_end, front }));
    };

    let is_session_leader = front.session == front.id;
    Ok(Role::Front(Front { keeper, relay, awaited, is_session_leader, terminal }))
}

impl Keeper {
    pub(crate) fn front_pid(&self) -> u32 {
        self.front.id.cast_unsigned()
    }
}

impl Front {
    /// Forwards signals to the keeper process until it exits, and returns its exit code.
    pub(crate) fn run(mut self) -> ExitCode {
        let mut is_interrupted = false;
        let status = loop {
            let (number, origin) = self.awaited.wait();
            if number != libc::SIGCHLD {
                // If our parent sent the SIGINT, it expects an exit code, not death by signal.
                is_interrupted |= number == libc::SIGINT && origin != Origin::Parent;
                self.pass_on(number, origin);
            } else if let Some(status) = self.reap() {
                break status;
            }
        };

        if let Some(terminal) = &self.terminal {
            terminal.take_back_if_abandoned();
        }

        let code = exit::of_status(status);
        if is_interrupted && code == exit::of_signal(libc::SIGINT) {
            // After Ctrl-C, a shell only aborts its loop or script if the child died of SIGINT.
            sys::die_of(libc::SIGINT);
        }
        code.into()
    }

    fn pass_on(&mut self, number: i32, origin: Origin) {
        // Terminal signals reach the whole job, except a hangup, which goes to the session leader.
        let is_hangup = number == libc::SIGHUP && self.is_session_leader;
        let has_reached_job = origin == Origin::Kernel && !is_hangup;
        // The write fails if the keeper has just exited, which is harmless.
        let _ = self.relay.write(&[Received { number, has_reached_job }.encode()]);
    }

    /// Reaps all exited children, and returns the keeper's status if it is among them. There can be
    /// other children, because PID 1 in a container inherits orphans.
    fn reap(&self) -> Option<ExitStatus> {
        let mut found = None;
        while let Reaped::Child { id, status } = sys::reap() {
            if id == self.keeper {
                found = Some(ExitStatus::from_raw(status));
            }
        }
        found
    }
}
