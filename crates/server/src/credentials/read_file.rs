//! Reads a token, rights or certificate file.

use crate::limits::CREDENTIAL_FILE_SIZE_BYTES_MAX;
use crate::os::files::open_without_waiting;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// A file's path and the result of reading it.
pub(crate) struct ReadFile {
    pub(crate) path: PathBuf,
    /// The bytes, or why the file cannot be read.
    pub(crate) content: Result<Vec<u8>, String>,
}

impl ReadFile {
    /// Reads a file at the start, when it may also be a pipe.
    pub(super) fn first(path: &Path) -> Self {
        Self::new(path, File::open(path))
    }

    /// Reads a regular file. Pipes are rejected, because waiting for a writer would block the
    /// reload of all other files.
    pub(super) fn again(path: &Path) -> Self {
        let file = open_without_waiting(path).and_then(|file| match file.metadata()?.is_file() {
            true => Ok(file),
            false => Err(io::Error::other("not a regular file")),
        });
        Self::new(path, file)
    }

    fn new(path: &Path, file: io::Result<File>) -> Self {
        let mut content = Vec::new();
        // Read one extra byte to detect a file that is too large.
        let read = file
            .and_then(|it| it.take(CREDENTIAL_FILE_SIZE_BYTES_MAX + 1).read_to_end(&mut content));
        let content = match read {
            Ok(size) if size as u64 <= CREDENTIAL_FILE_SIZE_BYTES_MAX => Ok(content),
            Ok(_) => Err(format!("larger than {CREDENTIAL_FILE_SIZE_BYTES_MAX} bytes")),
            Err(error) => Err(error.to_string()),
        };
        Self { path: path.to_owned(), content }
    }
}
