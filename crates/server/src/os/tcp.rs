//! Unix-specific TCP socket operations.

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

/// Sets how many unanswered keepalive probes close a connection.
pub(crate) const fn with_probe_count(keepalive: TcpKeepalive, count: u32) -> TcpKeepalive {
    keepalive.with_retries(count)
}

/// Reads pending input without consuming it, regardless of tokio's readiness state.
///
/// # Errors
/// Fails if no input is available or the connection is broken.
pub(crate) fn peek(stream: &TcpStream, bytes: &mut [u8]) -> io::Result<usize> {
    Ok(recv(stream, bytes, RecvFlags::PEEK)?.0)
}

/// How much input is waiting in the kernel, or 0 if the system doesn't say.
#[cfg(target_os = "linux")]
pub(crate) fn unread_size_bytes(stream: &TcpStream) -> u64 {
    rustix::io::ioctl_fionread(stream).unwrap_or(0)
}

/// Throttles the polling of a socket that has unread input. This is a no-op on Unix, where the same
/// input isn't reported as ready again.
#[derive(Debug, Default)]
pub(crate) struct UnreadInput(());

impl UnreadInput {
    pub(crate) const fn poll_pause(&mut self, _: &mut Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }
}
