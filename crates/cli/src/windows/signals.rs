//! Maps Windows console events to the numbers of the equivalent Unix signals.

use crate::exit::{Failure, INTERNAL};
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

pub(crate) const SIGHUP: i32 = 1;
pub(crate) const SIGINT: i32 = 2;
pub(crate) const SIGQUIT: i32 = 3;
pub(crate) const SIGKILL: i32 = 9;
pub(crate) const SIGTERM: i32 = 15;
pub(crate) const SIGCONT: i32 = 18;

/// How often to check whether the command has exited.
const CHILD_PERIOD: Duration = Duration::from_millis(10);

/// Whether a signal asks a program to end.
pub(crate) fn asks_to_end(number: i32) -> bool {
    number != SIGCONT
}

/// A console event that this program received, as a Unix signal number.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Received {
    pub(crate) number: i32,
}

pub(crate) struct Signals {
    interrupt: CtrlC,
    quit: CtrlBreak,
    close: CtrlClose,
}

impl Signals {
    pub(crate) fn listen(_relay: Option<Infallible>) -> Result<Self, Failure> {
        let all = || Ok(Self { interrupt: ctrl_c()?, quit: ctrl_break()?, close: ctrl_close()? });
        all().map_err(|error: io::Error| {
            Failure::new(INTERNAL, format!("cannot handle Ctrl-C: {error}; try again"))
        })
    }

    pub(crate) async fn next(&mut self) -> Received {
        let number = tokio::select! {
            _ = self.interrupt.recv() => SIGINT,
            _ = self.quit.recv() => SIGQUIT,
            _ = self.close.recv() => SIGHUP,
        };
        Received { number }
    }
}

/// Replaces SIGCHLD with a timer, so that the caller polls for the command's exit.
pub(crate) struct Children;

impl Children {
    pub(crate) async fn recv(&mut self) {
        tokio::time::sleep(CHILD_PERIOD).await;
    }
}

pub(crate) fn listen_to_children() -> Result<Children, Failure> {
    Ok(Children)
}
