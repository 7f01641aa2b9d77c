//! What a node needs of a file system. The server has a real one, the simulation one that loses
//! what was not synced.

use std::io;

/// One of the two pairs of a log file and a snapshot file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    First,
    Second,
}

impl Side {
    pub const BOTH: [Self; 2] = [Self::First, Self::Second];

    pub(super) const fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

/// The files of one cluster identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileId {
    /// The file `life-*`, with a floor for the tokens of the next epoch. Written only by nodes of
    /// protocol version 4.
    Life,
    Log(Side),
    Marker,
    Snapshot(Side),
}

/// A state directory. A file stays the same once it was used, whatever happens to its name.
#[allow(clippy::missing_errors_doc, reason = "each returns the error of the file system")]
pub trait Files: Sized {
    /// `None` if the file does not exist.
    fn size(&mut self, file: FileId) -> io::Result<Option<u64>>;

    /// Fills the whole buffer.
    fn read(&mut self, file: FileId, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Creates the file if there is none. A sector reaches the disk completely or not at all.
    fn write(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Creates the file if there is none, and gives it at least this size and the space for it.
    fn reserve(&mut self, file: FileId, size_bytes: u64) -> io::Result<()>;

    /// Shortens a file.
    fn truncate(&mut self, file: FileId, size_bytes: u64) -> io::Result<()>;

    /// Makes the content and the size durable. After an error, that needs a new write: the system
    /// may have dropped the changes, and report success the next time.
    fn sync(&mut self, file: FileId) -> io::Result<()>;

    /// Gives the name a new content, in one step. [`Self::sync_directory`] makes that durable.
    fn replace(&mut self, file: FileId, bytes: &[u8]) -> io::Result<()>;

    /// Removes the file, if it exists.
    fn remove(&mut self, file: FileId) -> io::Result<()>;

    /// Makes durable which files exist.
    fn sync_directory(&mut self) -> io::Result<()>;

    /// Whether the directory's path still leads to all files in use.
    fn is_in_place(&mut self) -> io::Result<bool>;

    /// The directory to which the path leads now. It is created if there is none. Of the present
    /// files, only the marker can be used afterwards.
    fn open_again(&mut self) -> io::Result<Self>;
}

/// Reads a part of a file. The error is `OutOfMemory` if it is larger than `memory_left`.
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
