//! New files and directories that only this user can open. On Windows they have the permissions of
//! their directory, and those of a user's own directories are private.

use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Write};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// Creates a directory.
///
/// # Errors
/// If it cannot, also because the path exists.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    let builder = &mut DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.create(path)
}

/// Creates a file with this text.
///
/// # Errors
/// If it cannot, also because the path exists.
pub(crate) fn create(path: &Path, text: &str) -> io::Result<()> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    options.mode(0o600);
    options.write(true).create_new(true).open(path)?.write_all(text.as_bytes())
}
