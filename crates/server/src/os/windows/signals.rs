//! The events of a console that stop a server.

use std::future::poll_fn;
use std::io;
use std::task::{Context, Poll};
use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

pub(crate) enum Signal {
    Break(CtrlBreak),
    Close(CtrlClose),
    Interrupt(CtrlC),
}

impl Signal {
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<Option<()>> {
        match self {
            Self::Break(signal) => signal.poll_recv(context),
            Self::Close(signal) => signal.poll_recv(context),
            Self::Interrupt(signal) => signal.poll_recv(context),
        }
    }
}

pub(crate) struct Signals {
    /// Empty. Changed files of tokens and certificates are noticed without a signal.
    pub(crate) reload: Vec<Signal>,
}

impl Signals {
    pub(crate) fn listen() -> io::Result<Self> {
        Ok(Self { reload: Vec::new() })
    }

    /// Returns the events that stop the server. Before the first call, they end it at once.
    ///
    /// # Errors
    /// If the system refuses a handler.
    pub(crate) fn listen_for_stops(&self) -> io::Result<Vec<Signal>> {
        let close = Signal::Close(ctrl_close()?);
        Ok(vec![Signal::Interrupt(ctrl_c()?), Signal::Break(ctrl_break()?), close])
    }
}

pub(crate) fn ignore_early_reloads() {}

/// Keeps Ctrl-C for the caller's console from stopping this process.
pub(crate) fn leave_job(stops: &mut Vec<Signal>) {
    let keys = stops.extract_if(.., |signal| !matches!(signal, Signal::Close(_)));
    // An event that has no listener would end the process.
    keys.for_each(std::mem::forget);
}

/// Waits for any of the signals. Never completes if there are none.
pub(crate) async fn any(signals: &mut [Signal]) {
    poll_fn(|context| {
        let is_there = signals.iter_mut().any(|signal| signal.poll(context).is_ready());
        if is_there { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

/// Waits for an event that stops the server.
pub(crate) async fn until_stop(stops: &mut [Signal]) {
    any(stops).await;
}
