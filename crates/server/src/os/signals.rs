//! The signals that a server handles.

use crate::log_targets;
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
    /// The signals that make the server reload its tokens and certificates.
    pub(crate) reload: Vec<Signal>,
}

impl Signals {
    /// Starts listening for reload signals, so that they can't kill a service that is still
    /// starting. SIGHUP means reload, unless the server has a terminal and wasn't started with
    /// `nohup`. In that case it means that the terminal has closed, and stops the server.
    ///
    /// # Errors
    /// Fails if a signal handler can't be installed.
    pub(crate) fn listen() -> io::Result<Self> {
        // Catch SIGXFSZ, so that a write beyond `ulimit -f` fails like a write to a full disk. The
        // handler stays installed after the listener is dropped.
        drop(signal(SignalKind::from_raw(libc::SIGXFSZ))?);
        let hangup = SignalKind::hangup();
        let stops_on_hangup = has_terminal() && !is_signal_ignored(hangup.as_raw_value());
        let reload = if stops_on_hangup { Vec::new() } else { vec![signal(hangup)?] };
        Ok(Self { reload })
    }

    /// Starts listening for the signals that stop the server. Until this is first called, they keep
    /// their inherited action, which is normally to kill the process.
    ///
    /// # Errors
    /// Fails if a signal handler can't be installed.
    pub(crate) fn listen_for_stops(&self) -> io::Result<Vec<Signal>> {
        let mut stop = vec![signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?];
        if self.reload.is_empty() {
            stop.push(signal(SignalKind::hangup())?);
        }
        Ok(stop)
    }
}

/// Ignores reload signals until [`Signals::listen`] is called. There is nothing to reload yet.
pub(crate) fn ignore_early_reloads() {
    if !has_terminal() {
        ignore_signal(SignalKind::hangup().as_raw_value());
    }
}

/// Leaves the caller's process group, so that signals for its job, such as Ctrl-C, don't reach this
/// process. Signals sent directly to this process still stop it.
pub(crate) fn leave_job(_stops: &mut Vec<Signal>) {
    // Outside the foreground job, writing the log to the terminal could suspend this process.
    ignore_signal(libc::SIGTTOU);
    // This only fails for a session leader, which already has its own process group.
    let _ = rustix::process::setpgid(None, None);
}

/// Waits for any of the signals. Never completes if there are none.
pub(crate) async fn any(signals: &mut [Signal]) {
    next(signals).await;
}

/// Waits for a signal that stops the server. Logs a warning if it is SIGHUP, because the sender may
/// have intended a reload.
pub(crate) async fn until_stop(stops: &mut [Signal]) {
    if next(stops).await == SignalKind::hangup() {
        warn!(
            target: log_targets::SIGNALS,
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
