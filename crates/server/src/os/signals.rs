//! The signals that a server handles.

use crate::os::system::{has_terminal, ignore_signal, is_signal_ignored};
use std::future::poll_fn;
use std::io;
use std::task::Poll;
use tokio::signal::unix::{self, SignalKind};
use tracing::warn;

/// A listener for one kind of signal.
pub(crate) struct Signal {
    kind: SignalKind,
    arrivals: unix::Signal,
}

fn signal(kind: SignalKind) -> io::Result<Signal> {
    Ok(Signal { kind, arrivals: unix::signal(kind)? })
}

pub(crate) struct Signals {
    /// Any of them has tokens and certificates read again.
    pub(crate) reload: Vec<Signal>,
}

impl Signals {
    /// Handles requests to reload from now on, so that none ends a service that is still starting.
    /// SIGHUP is one, unless it comes from a terminal that closes. That stops the server if `nohup`
    /// does not protect it.
    ///
    /// # Errors
    /// If the system refuses another file descriptor.
    pub(crate) fn listen() -> io::Result<Self> {
        // A write beyond `ulimit -f` then fails like one to a full disk. The handler outlives this.
        drop(signal(SignalKind::from_raw(libc::SIGXFSZ))?);
        let hangup = SignalKind::hangup();
        let stops_on_hangup = has_terminal() && !is_signal_ignored(hangup.as_raw_value());
        let reload = if stops_on_hangup { Vec::new() } else { vec![signal(hangup)?] };
        Ok(Self { reload })
    }

    /// Returns the signals that stop the server. Before the first call, they end it at once.
    ///
    /// # Errors
    /// If the system refuses another file descriptor.
    pub(crate) fn listen_for_stops(&self) -> io::Result<Vec<Signal>> {
        let mut stop = vec![signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?];
        if self.reload.is_empty() {
            stop.push(signal(SignalKind::hangup())?);
        }
        Ok(stop)
    }
}

/// Ignores requests to reload until [`Signals::listen`]. Nothing has been read yet.
pub(crate) fn ignore_early_reloads() {
    if !has_terminal() {
        ignore_signal(SignalKind::hangup().as_raw_value());
    }
}

/// Keeps the signals for the caller's job, such as Ctrl-C, from this process. Those that are sent
/// to the process itself still stop it.
pub(crate) fn leave_job(_stops: &mut Vec<Signal>) {
    // Outside the foreground job, writing the log to the terminal could stop this process.
    ignore_signal(libc::SIGTTOU);
    // It fails only for the leader of a session, which has a group of its own.
    let _ = rustix::process::setpgid(None, None);
}

/// Waits for any of the signals. Never completes if there are none.
pub(crate) async fn any(signals: &mut [Signal]) {
    next(signals).await;
}

/// Waits for a signal that stops the server. Explains a SIGHUP, which may have been sent to reload.
pub(crate) async fn until_stop(stops: &mut [Signal]) {
    if next(stops).await == SignalKind::hangup() {
        warn!(
            "SIGHUP stops this server, because it was started from a terminal; to make SIGHUP \
             reload tokens and certificates instead, start it with nohup or as a service"
        );
    }
}

async fn next(signals: &mut [Signal]) -> SignalKind {
    poll_fn(|context| {
        for signal in &mut *signals {
            if signal.arrivals.poll_recv(context).is_ready() {
                return Poll::Ready(signal.kind);
            }
        }
        Poll::Pending
    })
    .await
}
