//! A pseudo-terminal with a program as the leader of its session.

use super::{program, until};
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::Child;

/// Opens a pseudo-terminal. Returns its two ends: the screen, and the terminal for the program.
pub(crate) fn open() -> (File, File) {
    use rustix::pty::{OpenptFlags, ioctl_tiocgptpeer, openpt, unlockpt};
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let screen = openpt(flags).expect("a pseudo-terminal");
    unlockpt(&screen).expect("unlocked");
    let terminal: OwnedFd = ioctl_tiocgptpeer(&screen, flags).expect("its other end");
    (screen.into(), terminal.into())
}

pub(crate) struct Session {
    pub(crate) leader: Child,
    /// `None` after a hangup.
    screen: Option<File>,
    /// What was shown and not yet expected.
    unread: String,
}

impl Session {
    /// Runs a script of `bash`, in which `$T` is the command line.
    pub(crate) fn script(address: SocketAddr, script: &str) -> Self {
        Self::start(address, &["-c", script])
    }

    /// Starts an interactive `bash`, in which `$T` is the command line.
    pub(crate) async fn shell(address: SocketAddr) -> Self {
        let mut session = Self::start(address, &["--norc", "--noediting", "-i"]);
        session.expect("prompt>").await;
        session
    }

    fn start(address: SocketAddr, arguments: &[&str]) -> Self {
        let (screen, terminal) = open();
        let mut modes = rustix::termios::tcgetattr(&terminal).expect("its modes");
        // What is typed must not be taken for output.
        modes.local_modes -= rustix::termios::LocalModes::ECHO;
        let now = rustix::termios::OptionalActions::Now;
        rustix::termios::tcsetattr(&terminal, now, &modes).expect("set");
        rustix::io::ioctl_fionbio(&screen, true).expect("set");
        let mut command = program("bash", address, arguments);
        command.env("T", env!("CARGO_BIN_EXE_ticketing")).env("PS1", "prompt>").env("HISTFILE", "");
        let copy = || terminal.try_clone().expect("a copy");
        command.stdin(copy()).stdout(copy()).stderr(copy());
        let lead = || {
            rustix::process::setsid()?;
            // SAFETY: plain numbers.
            match unsafe { libc::ioctl(libc::STDIN_FILENO, libc::TIOCSCTTY, 0) } {
                0 => Ok(()),
                _ => Err(io::Error::last_os_error()),
            }
        };
        // SAFETY: the closure makes system calls that neither allocate nor lock.
        let leader = unsafe { command.pre_exec(lead) }.spawn().expect("it runs");
        Self { leader, screen: Some(screen), unread: String::new() }
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.screen.as_ref().expect("no hangup").write_all(keys.as_bytes()).expect("typed");
    }

    /// Waits for a text, and returns what was shown before it.
    pub(crate) async fn expect(&mut self, text: &str) -> String {
        let mut screen = self.screen.as_ref().expect("no hangup");
        until(text, || {
            let mut bytes = Vec::new();
            let _ = screen.read_to_end(&mut bytes);
            let shown = String::from_utf8_lossy(&bytes);
            print!("{shown}");
            self.unread.push_str(&shown);
            self.unread.contains(text)
        })
        .await;
        let (before, after) = self.unread.split_once(text).expect("it was shown");
        let before = before.to_owned();
        self.unread = after.to_owned();
        before
    }

    pub(crate) fn hang_up(&mut self) {
        self.screen = None;
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let _ = self.leader.kill();
        let _ = self.leader.wait();
    }
}
