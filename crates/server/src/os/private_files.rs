//! Creates files and directories that only the current user can open. On Windows they inherit the
//! parent directory's permissions, which are private in the user's own directories.

use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// Creates a private directory.
///
/// # Errors
/// Fails if the path already exists or the directory can't be created.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    let builder = &mut DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.create(path)
}

/// Creates a private directory, unless the path exists.
///
/// # Errors
/// Fails if the directory can't be created.
pub(crate) fn ensure_directory(path: &Path) -> io::Result<()> {
    match create_directory(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// Creates a private file containing `text`.
///
/// # Errors
/// Fails if the path already exists or the file can't be written.
pub(crate) fn create(path: &Path, text: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    options.mode(0o600);
    options.write(true).create_new(true).open(path)?.write_all(text.as_bytes())
}
