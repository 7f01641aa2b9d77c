//! Files without what a state directory relies on: durable names, and the identity of an open file.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::path::Path;

/// Why there can be no state directory.
pub(crate) const STATE_DIRECTORY_REFUSAL: Option<&str> = Some(
    "on Windows the server has no state directory; unset it to keep the locks only in memory, or \
     run the server on Linux",
);

/// Only the state directory needs these, so they refuse.
pub(crate) trait FileExt {
    fn read_exact_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}

impl FileExt for File {}

/// A new file has the permissions of its directory.
pub(crate) fn private_options() -> OpenOptions {
    File::options()
}

/// Opens a file for reading, which never waits for a writer here.
///
/// # Errors
/// If it cannot be read.
pub(crate) fn open_without_waiting(path: &Path) -> io::Result<File> {
    File::open(path)
}

/// The metadata does not tell, so no file is relied on.
pub(crate) fn is_same(_: &Metadata, _: &Metadata) -> bool {
    false
}
