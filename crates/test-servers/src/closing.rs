//! Ends of connections and pipes that the other side sees at once. A drop is not enough: a process
//! that another thread is starting has a copy of every descriptor until it executes its program.

use socket2::{SockAddr, SockAddrStorage, SockRef};
use std::io::{self, ErrorKind, PipeWriter};
use std::time::Duration;

/// Resets a connection: at once on Linux, and elsewhere when the socket is closed.
pub fn reset<'a>(socket: impl Into<SockRef<'a>>) -> io::Result<()> {
    let socket = socket.into();
    if !cfg!(target_os = "linux") {
        return socket.set_linger(Some(Duration::ZERO));
    }
    // Linux resets a connection whose socket is connected to no address.
    let storage = SockAddrStorage::zeroed();
    let size = storage.size_of();
    // SAFETY: the family is AF_UNSPEC, which is 0 and has no further fields.
    socket.connect(&unsafe { SockAddr::new(storage, size) })
}

/// Returns a pipe that has no reader in any process.
pub fn closed_pipe() -> io::Result<PipeWriter> {
    let (reader, mut writer) = io::pipe()?;
    drop(reader);
    // A full pipe blocks until the last copy of the reader is closed.
    match io::copy(&mut io::repeat(0), &mut writer) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error),
        _ => Ok(writer),
    }
}
