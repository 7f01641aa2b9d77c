//! Windows-specific TCP socket operations.

use socket2::{SockRef, Socket, TcpKeepalive};
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::{Sleep, sleep};

/// How often to poll a socket that has unread input.
const PAUSE: Duration = Duration::from_millis(10);

/// Does nothing, because Windows needs no option to rebind after a restart. `SO_REUSEADDR` would
/// let two servers listen on one address, and both would grant the same key.
pub(crate) fn allow_restart(_: &Socket) -> io::Result<()> {
    Ok(())
}

/// Keeps the default of 10 keepalive probes, because Wine and older Windows refuse to change it.
pub(crate) const fn with_probe_count(keepalive: TcpKeepalive, _: u32) -> TcpKeepalive {
    keepalive
}

/// Reads pending input without consuming it, regardless of tokio's readiness state.
///
/// # Errors
/// Fails if no input is available or the connection is broken.
pub(crate) fn peek(stream: &TcpStream, bytes: &mut [u8]) -> io::Result<usize> {
    // SAFETY: `MaybeUninit<u8>` has the layout of `u8`, and `peek` only writes initialised bytes.
    let bytes = unsafe { &mut *(std::ptr::from_mut(bytes) as *mut [MaybeUninit<u8>]) };
    SockRef::from(stream).peek(bytes)
}

/// Throttles the polling of a socket that has unread input. Windows keeps reporting that input as
/// ready, so polling without a pause would be a busy loop.
#[derive(Debug)]
pub(crate) struct UnreadInput {
    /// The runtime for the timer.
    /// It is stored because TLS handshake threads run outside any runtime.
    timers: Handle,
    pause: Option<Pin<Box<Sleep>>>,
}

impl Default for UnreadInput {
    fn default() -> Self {
        Self { timers: Handle::current(), pause: None }
    }
}

impl UnreadInput {
    pub(crate) fn poll_pause(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let _timers = self.timers.enter();
        match &mut self.pause {
            None => self.pause = Some(Box::pin(sleep(PAUSE))),
            Some(pause) => {
                ready!(pause.as_mut().poll(context));
                pause.set(sleep(PAUSE));
            }
        }
        Poll::Ready(())
    }
}
