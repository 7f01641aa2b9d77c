//! There is no admin socket: who may release locks through it is decided by Unix permissions.

use std::fs::Metadata;
use std::io::{self, ErrorKind};
use std::path::Path;

// No function returns one of these.
pub(crate) use std::net::TcpStream as BlockingStream;
pub(crate) use tokio::net::{TcpListener as Listener, TcpStream as Stream};

/// Why there can be no admin socket.
pub(crate) const REFUSAL: Option<&str> = Some(
    "on Windows the server has no admin socket, which the commands `status`, `locks` and `release` \
     need without --url; use that flag, look at the live page (TICKETING_HTTP_LISTEN), or run the \
     server on Linux",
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

pub(crate) fn is_private(_: &Metadata) -> bool {
    false
}

pub(crate) fn user_id() -> Option<u32> {
    None
}

pub(crate) fn peer(_: &Stream) -> (Option<u32>, Option<i32>) {
    (None, None)
}
