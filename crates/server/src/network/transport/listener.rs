//! Listening sockets.

use super::occupant::Occupant;
use super::unauthenticated::UnauthenticatedConnections;
use crate::limits::{
    ACCEPT_COUNT_PER_TURN_MAX, ACCEPT_PAUSE, ACCEPT_PAUSE_AFTER_ABORT, CROWD_CHECK_PAUSE,
    LISTEN_BACKLOG,
};
use crate::log_targets;
use crate::os::tcp;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use ticketing_wire_codec::Mode;
use tokio::net::{TcpListener, TcpStream};
use tracing::warn;

const CLIENT_SETTING: &str = "TICKETING_LISTEN";

/// An address that the server cannot listen on.
#[derive(Debug, thiserror::Error)]
#[error("{setting}: {address}: {error}; {}", self.occupied.unwrap_or(self.remedy()))]
pub struct ListenError {
    setting: &'static str,
    address: SocketAddr,
    error: io::Error,
    /// The remedy, if it is known who is using the address.
    occupied: Option<&'static str>,
}

impl ListenError {
    const fn new(address: SocketAddr, error: io::Error) -> Self {
        Self { setting: CLIENT_SETTING, address, error, occupied: None }
    }

    /// Looks for a Ticketing server if a client address is in use. `is_node` says whether the
    /// server that wanted the address belongs to a cluster.
    pub(crate) fn with_occupant(self, is_node: bool) -> Self {
        let is_taken = self.is_in_use() && self.setting == CLIENT_SETTING;
        let occupied = match (is_taken.then(|| Occupant::of(self.address)), is_node) {
            (Some(Occupant::Server(Mode::Single)), true) => Some(
                "a single Ticketing server is already running there; if this cluster replaces it, \
                 drain and stop that server first",
            ),
            (Some(Occupant::Server(Mode::Cluster { .. })), true) => Some(
                "a cluster node is already running there; to restart it, stop it first. If you are \
                 replacing its cluster, drain that first, or a key can have two holders",
            ),
            (Some(Occupant::Server(_)), false) => Some(
                "a Ticketing server is already running there; use that one, because a second \
                 server would not share its locks",
            ),
            _ => None,
        };
        Self { occupied, ..self }
    }

    fn remedy(&self) -> &'static str {
        match self.error.kind() {
            io::ErrorKind::AddrInUse => {
                "another process is using this address. If that is a Ticketing server for the same \
                 locks, keep using it, or drain and stop it first (don't drain to restart one \
                 cluster node): separate servers do not share locks. Otherwise, use a different \
                 port"
            }
            io::ErrorKind::AddrNotAvailable => {
                "no network interface has this address; use one of this machine's addresses"
            }
            io::ErrorKind::PermissionDenied => {
                "use port 1024 or higher, or give the server permission to bind this port"
            }
            _ => "check the address",
        }
    }

    /// Whether the address is already in use.
    pub(crate) fn is_in_use(&self) -> bool {
        self.error.kind() == io::ErrorKind::AddrInUse
    }

    /// Sets which setting the message blames for the address, instead of `TICKETING_LISTEN`.
    pub(crate) fn for_setting(self, setting: &'static str) -> Self {
        Self { setting, ..self }
    }
}

/// Binds a listener. Must be called within a tokio runtime.
///
/// # Errors
/// If the address cannot be used. The message names it and says what to do.
pub(crate) fn bind(address: SocketAddr) -> Result<TcpListener, ListenError> {
    try_bind(address).map_err(|error| ListenError::new(address, error))
}

/// Checks that the address can be bound, without listening on it.
///
/// # Errors
/// If binding fails. The message says what to do.
pub(crate) fn check(address: SocketAddr) -> Result<(), ListenError> {
    let bound = bound_socket(address);
    bound.map(drop).map_err(|error| ListenError::new(address, error))
}

/// Whether the kernel still has a socket at this address, such as a connection of a server that has
/// ended. Linux keeps those for about a minute, unless they were reset. Call this before [`bind`].
pub(crate) fn was_in_use(address: SocketAddr) -> bool {
    let bound = || new_socket(address)?.bind(&address.into());
    cfg!(target_os = "linux")
        && bound().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
}

/// Whether two addresses conflict, so that a server can't listen on both.
pub(crate) fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let is_same_port = one.port() == other.port() && one.port() != 0;
    let includes = one.ip().is_unspecified() || other.ip().is_unspecified();
    is_same_port && one.is_ipv4() == other.is_ipv4() && (includes || one.ip() == other.ip())
}

fn try_bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = bound_socket(address)?;
    // Otherwise Linux leaves everything behind an urgent byte out of a socket's count of unread
    // input. Errors are ignored, because a sandbox may lack the option.
    #[cfg(target_os = "linux")]
    let _ = socket.set_out_of_band_inline(true);
    socket.listen(LISTEN_BACKLOG)?;
    TcpListener::from_std(socket.into())
}

fn new_socket(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        // The default differs between systems. This allows `0.0.0.0` and `[::]` side by side.
        socket.set_only_v6(true)?;
    }
    Ok(socket)
}

fn bound_socket(address: SocketAddr) -> io::Result<Socket> {
    let socket = new_socket(address)?;
    tcp::allow_restart(&socket)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    Ok(socket)
}

/// Limits the kernel's buffers of all connections that arrive from now on. Otherwise a client that
/// sends without reading could make them grow to many megabytes.
///
/// Don't shrink the buffers of an established connection instead. On loopback, its segments would
/// no longer fit into the window, and the client would stall for 200 ms at a time.
pub(crate) fn limit_buffers(listener: &TcpListener, size_bytes: usize) {
    let socket = SockRef::from(listener);
    // Ignore errors, because the server also works without these limits.
    let _ = socket.set_recv_buffer_size(size_bytes);
    let _ = socket.set_send_buffer_size(size_bytes);
}

/// Accepts connections for ever, passing each to `take`. If accepting fails, tries to free a file
/// descriptor by closing an unauthenticated connection.
pub(crate) async fn accept(
    listener: TcpListener,
    take: impl Fn(&TcpListener, TcpStream, SocketAddr),
    unauthenticated: Arc<UnauthenticatedConnections>,
) {
    let mut is_failing = false;
    for count in (1..=ACCEPT_COUNT_PER_TURN_MAX).cycle() {
        if count == ACCEPT_COUNT_PER_TURN_MAX {
            // Yield, so that a flood of new connections can't starve the existing ones.
            tokio::task::yield_now().await;
        }
        while unauthenticated.is_paused() {
            tokio::time::sleep(CROWD_CHECK_PAUSE).await;
        }

        match listener.accept().await {
            Ok((stream, address)) => {
                is_failing = false;
                take(&listener, stream, address);
            }
            // The peer closed the connection before it was accepted.
            Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
            Err(error) => {
                // Log only the first failure, not every retry.
                if !std::mem::replace(&mut is_failing, true) {
                    warn!(
                        target: log_targets::LISTENER,
                        %error,
                        "cannot accept connections; trying again. If the process has run out of \
                         open files, raise the limit (ulimit -n, LimitNOFILE=) or lower \
                         TICKETING_MAX_CONNECTIONS"
                    );
                }

                let is_freed = unauthenticated.displace_one();
                let pause = if is_freed { ACCEPT_PAUSE_AFTER_ABORT } else { ACCEPT_PAUSE };
                tokio::time::sleep(pause).await;
            }
        }
    }
}
