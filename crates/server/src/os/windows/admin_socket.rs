//! Stubs for the admin socket, which relies on Unix permissions and so doesn't exist on Windows.

use std::fs::Metadata;
use std::io::{self, ErrorKind};
use std::path::Path;

// Placeholder types for the signatures below. No function ever returns a value of these types.
pub(crate) use std::net::TcpStream as BlockingStream;
pub(crate) use tokio::net::{TcpListener as Listener, TcpStream as Stream};

/// The message that explains that Windows has no admin socket.
pub(crate) const REFUSAL: Option<&str> = Some(
    "on Windows the server has no admin socket; pass --url to `status`, `locks` and `release`, use \
     the live page (TICKETING_HTTP_LISTEN), or run the server on Linux",
);

pub(crate) fn check_path(_: &Path) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn listen(_: &Path) -> io::Result<Listener> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn connect(_: &Path) -> io::Result<BlockingStream> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn restrict(_: &Path) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn is_socket(_: &Metadata) -> bool {
    false
}

/// Always `true`, because each user has a temporary directory of their own on Windows.
pub(crate) fn is_private(_: &Metadata) -> bool {
    true
}

pub(crate) fn user_id() -> Option<u32> {
    None
}

pub(crate) fn peer(_: &Stream) -> (Option<u32>, Option<i32>) {
    (None, None)
}
