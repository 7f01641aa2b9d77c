//! The file system operations that a node needs. The server implements them on real files, and the
//! simulation on an in-memory disk that loses unsynced writes.

use std::io;

/// Selects one of the two pairs of files that a node uses in turn. Each pair consists of a log file
/// and a snapshot file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Side {
    First,
    Second,
}

impl Side {
    pub(crate) const BOTH: [Self; 2] = [Self::First, Self::Second];

    pub(super) const fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

/// Identifies one of the files that a node keeps in its state directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FileId {
    /// The `life-*` file, which holds the token floor for the next epoch. Only nodes of protocol
    /// version 4 write it.
    Life,
    Log(Side),
    Marker,
    Snapshot(Side),
}

/// A state directory. Files stay open after their first use, so a [`FileId`] keeps referring to the
/// same file even if someone else moves or deletes it.
#[allow(clippy::missing_errors_doc, reason = "each returns the error of the file system")]
pub trait Files: Sized {
    /// The file's size in bytes, or `None` if it does not exist.
    fn size(&mut self, file: FileId) -> io::Result<Option<u64>>;

    /// Reads exactly `buffer.len()` bytes, starting at `offset`.
    fn read(&mut self, file: FileId, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Writes `bytes` at `offset`, creating the file if necessary. Each sector reaches the disk
    /// either completely or not at all.
    fn write(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Extends the file to at least `size_bytes`, creating it if necessary. Also allocates its disk
    /// space, where the system supports that.
    fn reserve(&mut self, file: FileId, size_bytes: u64) -> io::Result<()>;

    /// Shortens the file to `size_bytes`.
    fn truncate(&mut self, file: FileId, size_bytes: u64) -> io::Result<()>;

    /// Makes the file's content and size durable. After an error, the caller must write the data
    /// again: the OS may have dropped the changes, and would report success for a second sync.
    fn sync(&mut self, file: FileId) -> io::Result<()>;

    /// Advises the system to drop the file's synced pages from its cache. The content stays the
    /// same.
    fn drop_cache(&mut self, _file: FileId) {}

    /// Atomically replaces the file with one that contains `bytes`. The replacement is durable only
    /// after [`Self::sync_directory`].
    fn replace(&mut self, file: FileId, bytes: &[u8]) -> io::Result<()>;

    /// Removes the file, if it exists.
    fn remove(&mut self, file: FileId) -> io::Result<()>;

    /// Syncs the directory itself, which makes the creation, replacement and removal of files
    /// durable.
    fn sync_directory(&mut self) -> io::Result<()>;

    /// Whether all open files are still at their paths, so none has been moved, replaced or
    /// deleted.
    fn is_in_place(&mut self) -> io::Result<bool>;

    /// Opens whichever directory is at the configured path now, creating it if necessary.
    /// Afterwards, `self` may only be used to access its marker.
    fn open_again(&mut self) -> io::Result<Self>;
}

/// Reads `size_bytes` bytes at `offset`. Fails with `OutOfMemory` if that exceeds `memory_left` or
/// cannot be allocated.
pub(super) fn read_part(
    files: &mut impl Files,
    file: FileId,
    offset: u64,
    size_bytes: u64,
    memory_left: usize,
) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let size = usize::try_from(size_bytes).ok().filter(|size| *size <= memory_left);
    let size = size.filter(|size| bytes.try_reserve_exact(*size).is_ok());
    bytes.resize(size.ok_or(io::ErrorKind::OutOfMemory)?, 0);
    files.read(file, offset, &mut bytes)?;
    Ok(bytes)
}
