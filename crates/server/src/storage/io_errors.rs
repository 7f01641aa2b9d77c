//! Explains I/O errors in the state directory.

use crate::os::admin_socket::user_id;
use crate::os::files::owner;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

/// Wraps an error from reading a log or snapshot file, so that the message can give specific
/// advice.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(super) struct UnreadableLog(pub(super) io::Error);

pub(super) fn is_unreadable_log(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<UnreadableLog>())
}

/// Replaces "Permission denied" if the file belongs to another user.
#[derive(Debug, thiserror::Error)]
#[error("{} belongs to uid {owner}, but the server is running as uid {user}", file.display())]
struct OtherOwner {
    /// The state directory, a file in it, or the nearest parent that the server can see.
    file: PathBuf,
    owner: u32,
    user: u32,
}

/// Adds the owner of `file` to an error about it, if that explains the error.
pub(super) fn with_owner(file: &Path, error: io::Error) -> io::Error {
    let owner = || owner(&fs::metadata(file).ok()?).zip(user_id());
    match (error.kind() == ErrorKind::PermissionDenied).then(owner).flatten() {
        Some((owner, user)) if owner != user => {
            io::Error::new(error.kind(), OtherOwner { file: file.to_owned(), owner, user })
        }
        _ => error,
    }
}

/// Describes an error about `path`. No remedy may lead to a start on an empty directory.
pub(super) fn write_io_error(
    f: &mut fmt::Formatter<'_>,
    path: &Path,
    error: &io::Error,
) -> fmt::Result {
    if is_unreadable_log(error) {
        return write!(
            f,
            "{}: cannot read {error}; check the disk and try again. If the error is permanent, \
             move only this file out of the directory, and never replace it with a rescued \
             copy. In a cluster, do that only while the other nodes have a leader",
            path.display()
        );
    }

    let other_owner = error.get_ref().and_then(|inner| inner.downcast_ref::<OtherOwner>());
    let remedy = match (error.kind(), other_owner) {
        (_, Some(OtherOwner { file, .. })) if file == path => {
            return write!(
                f,
                "{error}; check that the right disk is mounted, and then change the owner of the \
                 directory and its files. Don't remove them"
            );
        }
        (_, Some(_)) => {
            "check the path and that its disk is mounted. Only for a first start, create the \
             directory for the server's user"
        }
        (ErrorKind::PermissionDenied, _) => {
            "check that the right disk is mounted, and then let the server read and write the \
             directory and its files. Don't remove them"
        }
        (ErrorKind::StorageFull | ErrorKind::QuotaExceeded, _) => {
            "make room on that disk, but keep the files in this directory"
        }
        (ErrorKind::ReadOnlyFilesystem, _) => {
            "check the path, and that its disk is mounted for writing (under systemd, also \
             ReadWritePaths=)"
        }
        (ErrorKind::NotADirectory, _) => {
            "check the path, and if it is a symbolic link, that its disk is mounted"
        }
        _ => {
            "first check the path and that its disk is mounted, then ownership, permissions and \
             free space, and keep the files: with an empty directory, a key can have two holders"
        }
    };
    write!(f, "{}: {error}; {remedy}", path.display())
}

#[cfg(unix)]
#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::directory::StateError;

    #[test]
    fn only_the_directory_and_its_files_are_given_to_the_server() {
        // Root can give a directory away, and for everyone else `/` has another owner.
        let own = tempfile::tempdir().expect("a directory");
        let is_given = std::os::unix::fs::chown(own.path(), Some(u32::MAX - 1), None).is_ok();
        let other = if is_given { own.path() } else { Path::new("/") };
        let says = |path: PathBuf| {
            StateError::Io(path, with_owner(other, ErrorKind::PermissionDenied.into())).to_string()
        };

        let (itself, below) = (says(other.to_owned()), says(other.join("state")));
        assert!(itself.contains("belongs to uid") && below.contains("belongs to uid"));
        assert!(itself.contains("mounted, and then change the owner"), "{itself}");
        assert!(below.contains("mounted") && !below.contains("change the owner"), "{below}");
    }
}
