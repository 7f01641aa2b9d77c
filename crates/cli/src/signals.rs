//! Signals that are forwarded to the command.

use crate::exit::{Failure, INTERNAL};
use crate::sys;
use std::fmt::Display;
use std::future::poll_fn;
use std::os::unix::net;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::net::UnixStream;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::Instant;

pub(crate) use libc::{SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM};

/// A SIGCHLD listener, which wakes up when a child exits.
pub(crate) type Children = Signal;

const FORWARDED: [i32; 6] = [SIGTERM, SIGINT, SIGHUP, SIGQUIT, libc::SIGUSR1, libc::SIGUSR2];
/// The bit that encodes [`Received::has_reached_job`] in a relayed signal byte.
const REACHED_BIT: u8 = 0x80;
/// If the front and keeper processes get the same signal within this time, it counts as one signal
/// that was sent to every process.
const COPY_WINDOW: Duration = Duration::from_secs(5);

/// Returns the signals to forward. Signals that were ignored when this process started are left
/// out, and stay ignored in the command too.
pub(crate) fn forwarded() -> impl Iterator<Item = i32> {
    FORWARDED.into_iter().filter(|number| !sys::is_ignored(*number))
}

/// Whether a signal asks a program to end.
pub(crate) fn asks_to_end(number: i32) -> bool {
    matches!(number, SIGTERM | SIGINT | SIGHUP | SIGQUIT | SIGKILL)
}

/// A signal that this program received. The death of the front process is reported as SIGKILL.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Received {
    pub(crate) number: i32,
    /// Whether the terminal sent the signal to every process in the caller's job.
    pub(crate) has_reached_job: bool,
}

impl Received {
    pub(crate) fn encode(self) -> u8 {
        self.number as u8 | if self.has_reached_job { REACHED_BIT } else { 0 }
    }

    fn decode(byte: u8) -> Self {
        Self { number: (byte & !REACHED_BIT).into(), has_reached_job: byte & REACHED_BIT != 0 }
    }
}

/// The process that a signal was sent to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Front,
    Keeper,
}

/// Recent signals that have reached either the front process or the keeper, but not both.
#[derive(Default)]
struct Unpaired(Vec<(i32, Target, Instant)>);

impl Unpaired {
    /// Records a signal that reached `target`. Returns `true` if it duplicates one that recently
    /// reached the other process (front or keeper).
    fn is_copy(&mut self, number: i32, target: Target, now: Instant) -> bool {
        self.0.retain(|(_, _, at)| now - *at < COPY_WINDOW);
        let original = self.0.iter().position(|(n, other, _)| *n == number && *other != target);
        match original {
            Some(index) => drop(self.0.remove(index)),
            None => self.0.push((number, target, now)),
        }
        original.is_some()
    }
}

/// Listens for signals to forward, whether sent to this process or relayed by the front process.
pub(crate) struct Signals {
    listeners: Vec<(i32, Signal)>,
    relay: Option<UnixStream>,
    unpaired: Unpaired,
}

impl Signals {
    pub(crate) fn listen(relay: Option<net::UnixStream>) -> Result<Self, Failure> {
        let listeners = forwarded().map(|number| Ok((number, listen(number)?)));
        let relay = relay.map(UnixStream::from_std).transpose().map_err(failure)?;
        let listeners = listeners.collect::<Result<_, Failure>>()?;
        Ok(Self { listeners, relay, unpaired: Unpaired::default() })
    }

    /// Waits for the next signal. A signal sent to both the front and the keeper is returned once.
    pub(crate) async fn next(&mut self) -> Received {
        loop {
            let (signal, target) = poll_fn(|cx| self.poll_both(cx)).await;
            if !self.unpaired.is_copy(signal.number, target, Instant::now()) {
                return signal;
            }
        }
    }

    fn poll_both(&mut self, cx: &mut Context<'_>) -> Poll<(Received, Target)> {
        for (number, listener) in &mut self.listeners {
            if listener.poll_recv(cx).is_ready() {
                let signal = Received { number: *number, has_reached_job: false };
                return Poll::Ready((signal, Target::Keeper));
            }
        }
        self.poll_relay(cx).map(|signal| (signal, Target::Front))
    }

    fn poll_relay(&mut self, cx: &mut Context<'_>) -> Poll<Received> {
        let Some(relay) = &mut self.relay else { return Poll::Pending };
        let mut byte = [0];
        let mut buffer = ReadBuf::new(&mut byte);
        let _ = ready!(Pin::new(relay).poll_read(cx, &mut buffer));
        Poll::Ready(if let [byte] = buffer.filled() {
            Received::decode(*byte)
        } else {
            self.relay = None;
            Received { number: SIGKILL, has_reached_job: false }
        })
    }
}

pub(crate) fn listen_to_children() -> Result<Children, Failure> {
    listen(libc::SIGCHLD)
}

fn listen(number: i32) -> Result<Signal, Failure> {
    signal(SignalKind::from_raw(number)).map_err(failure)
}

fn failure(error: impl Display) -> Failure {
    Failure::new(INTERNAL, format!("cannot handle signals: {error}; raise the open file limit"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_signal_to_the_other_process_soon_after_is_a_copy() {
        let (mut unpaired, begin) = (Unpaired::default(), Instant::now());
        for (second, number, target, is_copy) in [
            (0, SIGTERM, Target::Front, false),
            (0, SIGTERM, Target::Front, false),
            (0, SIGHUP, Target::Keeper, false),
            (1, SIGTERM, Target::Keeper, true),
            (1, SIGTERM, Target::Keeper, true),
            (1, SIGTERM, Target::Keeper, false),
            (6, SIGTERM, Target::Front, false),
        ] {
            let now = begin + Duration::from_secs(second);
            assert_eq!(unpaired.is_copy(number, target, now), is_copy, "{second} {target:?}");
        }
    }
}
