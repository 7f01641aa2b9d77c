//! What differs between the TCP sockets of systems.

use rustix::net::{RecvFlags, recv};
use socket2::{Socket, TcpKeepalive};
use std::io;
use std::task::{Context, Poll};
use tokio::net::TcpStream;

/// Allows a restart while connections of the previous process are in TIME_WAIT.
///
/// # Errors
/// If the system refuses the option.
pub(crate) fn allow_restart(listener: &Socket) -> io::Result<()> {
    listener.set_reuse_address(true)
}

/// Sets the number of unanswered probes that end a connection.
pub(crate) const fn with_probe_count(keepalive: TcpKeepalive, count: u32) -> TcpKeepalive {
    keepalive.with_retries(count)
}

/// Copies input without taking it, whatever tokio knows of the socket.
///
/// # Errors
/// If there is none, or the connection is broken.
pub(crate) fn peek(stream: &TcpStream, bytes: &mut [u8]) -> io::Result<usize> {
    Ok(recv(stream, bytes, RecvFlags::PEEK)?.0)
}

/// When a socket with unread input may wait for its next event: at once, because that input is not
/// reported again.
#[derive(Debug, Default)]
pub(crate) struct UnreadInput(());

impl UnreadInput {
    pub(crate) const fn poll_pause(&mut self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }
}
