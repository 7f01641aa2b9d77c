//! Unix sockets, and the permissions that keep other users from connecting to them.

use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::os::unix::net::SocketAddr;
use std::path::Path;

pub(crate) use std::os::unix::net::UnixStream as BlockingStream;
pub(crate) use tokio::net::{UnixListener as Listener, UnixStream as Stream};

/// The reason why this platform has no admin socket. `None`, because Unix supports it.
pub(crate) const REFUSAL: Option<&str> = None;

/// Fails if the path is too long for a socket.
pub(crate) fn check_path(path: &Path) -> io::Result<()> {
    SocketAddr::from_pathname(path).map(drop)
}

pub(crate) fn listen(path: &Path) -> io::Result<Listener> {
    Listener::bind(path)
}

pub(crate) fn connect(path: &Path) -> io::Result<BlockingStream> {
    BlockingStream::connect(path)
}

/// Lets only this user connect.
pub(crate) fn restrict(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(0o600))
}

pub(crate) fn is_socket(file: &Metadata) -> bool {
    file.file_type().is_socket()
}

/// Whether the directory belongs to the current user, and its mode gives other users no access.
pub(crate) fn is_private(directory: &Metadata) -> bool {
    Some(directory.uid()) == user_id() && directory.mode() & 0o077 == 0
}

/// Returns the effective user id. Only the Windows counterpart returns `None`.
pub(crate) fn user_id() -> Option<u32> {
    Some(rustix::process::geteuid().as_raw())
}

/// Returns the peer's user id and process id, if known.
pub(crate) fn peer(stream: &Stream) -> (Option<u32>, Option<i32>) {
    stream.peer_cred().map_or((None, None), |peer| (Some(peer.uid()), peer.pid()))
}
