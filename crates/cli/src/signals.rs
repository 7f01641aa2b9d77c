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

/// Tells that a child has ended.
pub(crate) type Children = Signal;

const FORWARDED: [i32; 6] = [SIGTERM, SIGINT, SIGHUP, SIGQUIT, libc::SIGUSR1, libc::SIGUSR2];
/// Marks [`Received::has_reached_job`] in the byte that the front sends.
const REACHED_BIT: u8 = 0x80;
/// A signal that reaches both front and keeper within this time was sent once, to every process.
const COPY_WINDOW: Duration = Duration::from_secs(5);

/// Returns the forwarded signals. Those that were ignored when this process started stay ignored,
/// also by the command.
pub(crate) fn forwarded() -> impl Iterator<Item = i32> {
    FORWARDED.into_iter().filter(|number| !sys::is_ignored(*number))
}

/// Whether a signal asks a program to end.
pub(crate) fn asks_to_end(number: i32) -> bool {
    matches!(number, SIGTERM | SIGINT | SIGHUP | SIGQUIT | SIGKILL)
}

/// A signal to this program. It is KILL if the front has died.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Received {
    pub(crate) number: i32,
    /// Whether the terminal sent it to all processes of the caller's job.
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

/// Recent signals that have reached only one of the two processes.
#[derive(Default)]
struct Unpaired(Vec<(i32, Target, Instant)>);

impl Unpaired {
    /// Notes a signal. Returns whether it is the copy of one that the other process has got.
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

/// Listens to the forwarded signals of this process and of its front.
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

    /// Returns the next signal. One that was sent to both processes counts once.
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
    Failure::new(INTERNAL, format!("cannot handle signals: {error}; raise the limit of open files"))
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
