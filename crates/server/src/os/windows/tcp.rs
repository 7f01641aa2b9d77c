//! What differs between the TCP sockets of systems.

use socket2::{SockRef, Socket, TcpKeepalive};
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::{Sleep, sleep};

/// Interval at which a socket with unread input is looked at.
const PAUSE: Duration = Duration::from_millis(10);

/// A restart needs no option. `SO_REUSEADDR` would let two servers listen on one address, and both
/// would grant the same key.
pub(crate) fn allow_restart(_: &Socket) -> io::Result<()> {
    Ok(())
}

/// Keeps the system's number of probes, which is 10. Wine and older versions refuse another.
pub(crate) const fn with_probe_count(keepalive: TcpKeepalive, _: u32) -> TcpKeepalive {
    keepalive
}

/// Copies input without taking it, whatever tokio knows of the socket.
///
/// # Errors
/// If there is none, or the connection is broken.
pub(crate) fn peek(stream: &TcpStream, bytes: &mut [u8]) -> io::Result<usize> {
    // SAFETY: the layout is the same, and `peek` promises to write only initialised bytes.
    let bytes = unsafe { &mut *(std::ptr::from_mut(bytes) as *mut [MaybeUninit<u8>]) };
    SockRef::from(stream).peek(bytes)
}

/// When a socket with unread input may wait for its next event. Windows reports that input again
/// at once, so waiting without a pause would keep a processor busy.
#[derive(Debug)]
pub(crate) struct UnreadInput {
    /// The threads that compute TLS handshakes belong to no runtime.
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
