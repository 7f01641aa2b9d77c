//! Splits `ticketing lock` into two processes.
//!
//! The *front* is the process that the caller started. It only passes signals on and waits, so a
//! shell may stop or kill it at any time. Its child, the *keeper*, holds the lock and runs the
//! command. It leaves the caller's session, so it goes on watching the lease, and it has no other
//! descendants than the command's.

use crate::descendants::Process;
use crate::exit;
use crate::signals::{self, Received};
use crate::sys::{self, Origin, Reaped, SignalSet};
use crate::terminal::Terminal;
use std::io::{self, Write};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitCode, ExitStatus};

/// What this process is after [`split`].
pub(crate) enum Role {
    /// The system cannot list descendants, so there is one process.
    Alone,
    Front(Front),
    Keeper(Keeper),
}

/// What the keeper knows of the front.
pub(crate) struct Keeper {
    /// Brings the front's signals, and ends with the front.
    pub(crate) relay: UnixStream,
    /// The front at its start.
    pub(crate) front: Process,
}

pub(crate) struct Front {
    keeper: i32,
    relay: UnixStream,
    awaited: SignalSet,
    is_session_leader: bool,
    /// The terminal, if this process began in its foreground.
    terminal: Option<Terminal>,
}

/// Starts the keeper. It must be called before any thread is started.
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
        // `pkill ticketing` then reaches only the front.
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
    /// Passes signals on until the keeper ends, and returns its exit code.
    pub(crate) fn run(mut self) -> ExitCode {
        let mut is_interrupted = false;
        let status = loop {
            let (number, origin) = self.awaited.wait();
            if number != libc::SIGCHLD {
                // A parent that sends INT itself expects an exit code.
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
            // A shell ends its loop or script only if its child died of the signal.
            sys::die_of(libc::SIGINT);
        }
        code.into()
    }

    fn pass_on(&mut self, number: i32, origin: Origin) {
        // The kernel signals a whole job, except that a hangup goes to the session's leader alone.
        let is_hangup = number == libc::SIGHUP && self.is_session_leader;
        let has_reached_job = origin == Origin::Kernel && !is_hangup;
        // This fails if the keeper has just ended.
        let _ = self.relay.write(&[Received { number, has_reached_job }.encode()]);
    }

    /// Reaps all children: the first process of a container inherits those of others.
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
