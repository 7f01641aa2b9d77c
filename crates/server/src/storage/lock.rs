//! The lock that keeps a second server out of a state directory.
//!
//! The directory itself is locked, because scripts remove files that look like stale locks. The
//! `lock` file is locked too, because NFS cannot lock directories.

use super::checked_file::{create_directory, parent};
use super::directory::{FILE_NAME_LOCK, StateError};
use crate::os::files::{is_same, is_same_mount, open_place};
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;

/// An exclusive lock on a state directory, which is released on drop.
#[derive(Debug)]
pub(super) struct DirectoryLock {
    directory: File,
    file: File,
}

impl DirectoryLock {
    /// Creates the directory if there is none, and locks it.
    ///
    /// # Errors
    /// If the directory cannot be used, or another server uses it.
    pub(super) fn take(path: &Path) -> Result<Self, StateError> {
        let opened = create_directory(path).and_then(|()| File::open(path));
        Self::of(opened.map_err(|error| StateError::Io(path.to_owned(), error))?, path)
    }

    /// Locks whichever directory is now at `path`, after the locked directory or its `lock` file
    /// was moved or deleted.
    ///
    /// # Errors
    /// As for [`Self::take`].
    pub(super) fn take_again(&self, path: &Path) -> Result<Self, StateError> {
        let in_path = |error| StateError::Io(path.to_owned(), error);
        if leads_to(path, &self.directory).map_err(in_path)? {
            Self::of(self.directory.try_clone().map_err(in_path)?, path)
        } else {
            Self::take(path)
        }
    }

    fn of(directory: File, path: &Path) -> Result<Self, StateError> {
        let in_path = |error| StateError::Io(path.to_owned(), error);
        if let Err(TryLockError::WouldBlock) = directory.try_lock() {
            return Err(StateError::InUse(path.to_owned()));
        }
        let mut options = File::options();
        let opened = options.create(true).truncate(false).write(true);
        let file = opened.open(path.join(FILE_NAME_LOCK)).map_err(in_path)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => StateError::InUse(path.to_owned()),
            TryLockError::Error(error) => in_path(error),
        })?;
        Ok(Self { directory, file })
    }

    /// The `lock` file. A single server writes a line to it to show that the directory has been
    /// used.
    pub(super) const fn file(&self) -> &File {
        &self.file
    }

    /// Whether the `lock` file in `path` is still the file that was locked.
    pub(super) fn is_in_place(&self, path: &Path) -> io::Result<bool> {
        leads_to(&path.join(FILE_NAME_LOCK), &self.file)
    }

    /// Whether `path`, or the place where it would be created, is on the locked directory's mount.
    pub(super) fn is_on_mount(&self, path: &Path) -> io::Result<bool> {
        if leads_to(path, &self.directory).unwrap_or(false) {
            return Ok(true);
        }

        match open_place(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && path.file_name().is_some() => {
                // With a final slash, the path would name the link's target.
                let target = fs::read_link(path.components().as_path()).unwrap_or_default();
                self.is_on_mount(&parent(path).join(target))
            }
            found => is_same_mount(&found?, &self.directory),
        }
    }
}

/// Whether a server uses the directory now.
pub(crate) fn is_in_use(path: &Path) -> bool {
    let is_locked = |file: File| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
    [path, &path.join(FILE_NAME_LOCK)].iter().any(|path| File::open(path).is_ok_and(is_locked))
}

/// Whether `path` refers to the same file as the handle `open`.
pub(super) fn leads_to(path: &Path, open: &File) -> io::Result<bool> {
    match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        found => Ok(is_same(&found?, &open.metadata()?)),
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_link_whose_target_was_removed_still_leads_to_that_mount() {
        for name in ["link", "link/", "link/state"] {
            let home = tempfile::tempdir().expect("a directory");
            let disk = tempfile::tempdir_in("/dev/shm").expect("a directory");
            std::os::unix::fs::symlink(&disk, home.path().join("link")).expect("ours");
            let path = home.path().join(name);
            let lock = DirectoryLock::take(&path).expect("unused");

            drop(disk);
            assert!(lock.is_on_mount(&path).expect("readable"), "{name}");
        }
    }
}
