//! Reads memory limits and usage from `/proc` and the cgroup file system.

use crate::os::system::read_description;
use std::cell::Cell;
use std::io;
use std::path::Path;

/// A reader for system files that remembers temporary failures. An unreadable file usually means
/// that a limit doesn't exist, but not if the process has run out of descriptors or memory.
pub(super) struct Files<'a> {
    read: &'a dyn Fn(&Path) -> io::Result<String>,
    is_incomplete: Cell<bool>,
}

impl Files<'_> {
    /// Runs `find` on the system's files. Returns `None` if a read failed for lack of resources, in
    /// which case the caller should try again later.
    pub(super) fn look<T>(find: impl FnOnce(&Files<'_>) -> T) -> Option<T> {
        Self::look_with(&read_description, find)
    }

    pub(super) fn look_with<T>(
        read: &dyn Fn(&Path) -> io::Result<String>,
        find: impl FnOnce(&Files<'_>) -> T,
    ) -> Option<T> {
        let files = Files { read, is_incomplete: Cell::new(false) };
        let found = find(&files);
        (!files.is_incomplete.get()).then_some(found)
    }

    pub(super) fn text(&self, file: impl AsRef<Path>) -> io::Result<String> {
        (self.read)(file.as_ref()).inspect_err(|error| {
            if matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM)) {
                self.is_incomplete.set(true);
            }
        })
    }

    pub(super) fn number(&self, file: &Path) -> io::Result<usize> {
        let text = self.text(file)?;
        text.trim_end().parse().map_err(|_| unexpected(&text))
    }

    pub(super) fn value(&self, file: &str, name: &str) -> io::Result<usize> {
        let text = self.text(file)?;
        value(&text, name).ok_or_else(|| unexpected(&text))
    }

    /// Reads the field `name`, which the file gives in kilobytes, and converts it to bytes.
    pub(super) fn kilobytes(&self, file: &str, name: &str) -> io::Result<usize> {
        self.value(file, name).map(|kilobytes| kilobytes * 1024)
    }
}

/// Finds a line that begins with `name`, and parses the number that follows.
pub(super) fn value(text: &str, name: &str) -> Option<usize> {
    text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next()?.parse().ok())
}

fn unexpected(text: &str) -> io::Error {
    io::Error::other(format!("not a number: {text}"))
}
