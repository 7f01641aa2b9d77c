//! The console events that stop a server.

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
    /// Always empty on Windows.
    /// Changes to token and certificate files are detected without a signal.
    pub(crate) reload: Vec<Signal>,
}

impl Signals {
    pub(crate) fn listen() -> io::Result<Self> {
        Ok(Self { reload: Vec::new() })
    }

    /// Starts listening for the console events that stop the server. Until this is first called,
    /// they kill the process immediately.
    ///
    /// # Errors
    /// Fails if a console handler can't be installed.
    pub(crate) fn listen_for_stops(&self) -> io::Result<Vec<Signal>> {
        let close = Signal::Close(ctrl_close()?);
        Ok(vec![Signal::Interrupt(ctrl_c()?), Signal::Break(ctrl_break()?), close])
    }
}

pub(crate) fn ignore_early_reloads() {}

/// Keeps Ctrl-C and Ctrl-Break in the caller's console from stopping this process.
pub(crate) fn leave_job(stops: &mut Vec<Signal>) {
    let keys = stops.extract_if(.., |signal| !matches!(signal, Signal::Close(_)));
    // Leak the listeners, because an event without a listener would terminate the process.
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
