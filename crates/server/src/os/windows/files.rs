//! File operations on Windows. They lack what a state directory needs, notably durable directory
//! entries and a way to identify an open file.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::Path;

/// The message that explains that Windows has no state directory.
pub(crate) const STATE_DIRECTORY_REFUSAL: Option<&str> = Some(
    "on Windows the server does not support a state directory; unset it to keep the locks only in \
     memory, or run the server on Linux",
);

/// Stubs for Unix's positional I/O. They always fail, because only the state directory needs them.
pub(crate) trait FileExt {
    fn read_exact_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}

impl FileExt for File {}

/// Returns the default options. On Windows, a new file inherits its directory's permissions.
pub(crate) fn private_options() -> OpenOptions {
    File::options()
}

/// Opens a file for reading. On Windows, this never waits for a pipe's writer.
///
/// # Errors
/// If it cannot be read.
pub(crate) fn open_without_waiting(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Always `false`, the safe answer, because `Metadata` doesn't identify a file on Windows.
pub(crate) fn is_same(_: &Metadata, _: &Metadata) -> bool {
    false
}

/// Always `false`, like [`is_same`].
pub(crate) fn is_same_mount(_: &File, _: &File) -> io::Result<bool> {
    Ok(false)
}

pub(crate) fn open_place(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// Windows has no user ids.
pub(crate) fn owner(_: &Metadata) -> Option<u32> {
    None
}
