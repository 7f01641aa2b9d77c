//! Unix-specific file operations.

use std::fs::{File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

pub(crate) use std::os::unix::fs::FileExt;

/// The reason why this platform has no state directory. `None`, because Unix supports it.
pub(crate) const STATE_DIRECTORY_REFUSAL: Option<&str> = None;

/// Returns options that make a newly created file accessible only to the current user.
pub(crate) fn private_options() -> OpenOptions {
    let mut options = File::options();
    options.mode(0o600);
    options
}

/// Opens a file for reading. If it is a pipe, this does not wait for a writer.
///
/// # Errors
/// If it cannot be read.
pub(crate) fn open_without_waiting(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_NONBLOCK).open(path)
}

/// The user id of the file's owner. Only the Windows counterpart returns `None`.
pub(crate) fn owner(file: &Metadata) -> Option<u32> {
    Some(file.uid())
}

/// Whether `one` and `other` describe the same file, regardless of its path.
pub(crate) fn is_same(one: &Metadata, other: &Metadata) -> bool {
    (one.dev(), one.ino()) == (other.dev(), other.ino())
}

/// Whether two open files are on the same device and, on Linux, were reached through the same
/// mount.
pub(crate) fn is_same_mount(one: &File, other: &File) -> io::Result<bool> {
    Ok(one.metadata()?.dev() == other.metadata()?.dev() && mount_id(one) == mount_id(other))
}

/// Tells bind mounts of one device apart, from Linux 5.8 on.
#[cfg(target_os = "linux")]
fn mount_id(file: &File) -> Option<u64> {
    use rustix::fs::{AtFlags, StatxFlags, statx};
    statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::MNT_ID).ok().map(|found| found.stx_mnt_id)
}

#[cfg(not(target_os = "linux"))]
fn mount_id(_: &File) -> Option<u64> {
    None
}

/// Opens a directory only to ask where it is. On Linux, that needs no permission to read it.
pub(crate) fn open_place(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    #[cfg(target_os = "linux")]
    options.custom_flags(libc::O_PATH);
    options.read(true).open(path)
}
