//! The files of a durable single server: the same log files as a cluster node's, plus the `state`
//! file.
//!
//! **Invariant:** The log is only valid while `state` has version 3, and a starting server only
//! creates it while `state` has an earlier version. So after a crash during a switch to or from the
//! log, the next start finds either a complete log or the files of a non-durable server.

use super::directory::StateError;
use super::foreign::replay_log;
use super::node_files::{Names, NodeFiles};
use super::single::StateDir;
use std::io;
use std::path::Path;
use std::time::Duration;
use ticketing_engine::cluster::disk::{FileId, Files, OpenError, newest_token};

#[derive(Debug)]
pub(crate) struct DurableFiles {
    state: StateDir,
    log: NodeFiles,
    /// The token floor recorded in the `state` file, which is the fallback if the log is lost.
    token_floor: u64,
}

impl DurableFiles {
    pub(crate) fn new(state: StateDir) -> Result<Self, StateError> {
        let log = NodeFiles::with_lock(Names::single(state.path()), state.share_lock());
        let log = log.map_err(|error| StateError::Io(state.path().into(), error))?;
        Ok(Self { log, state, token_floor: 0 })
    }

    pub(crate) const fn state(&self) -> &StateDir {
        &self.state
    }

    /// Durably records in `state` that the log is now the authoritative copy of the locks. Must be
    /// called before the first reply.
    pub(crate) fn use_log(&mut self, token_last: u64) -> Result<(), StateError> {
        self.token_floor = token_last;
        self.state.write_in_log(token_last)
    }
}

/// What the log of a durable server says.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Logged {
    /// The newest token that can be read, even in a damaged log, or 0.
    pub(crate) token: u64,
    /// How long the leases may still run. `None` if the log is missing or damaged.
    pub(crate) time_left: Option<Duration>,
}

impl Logged {
    /// # Errors
    /// If a file can't be read, or was written by a newer version.
    pub(crate) fn read(directory: &Path) -> Result<Self, StateError> {
        let names = Names::single(directory);
        let files = NodeFiles::unlocked(names.clone()).map_err(OpenError::Io);
        let token = files.and_then(|mut files| newest_token(&mut files));
        let token = token.map_err(|error| explain(directory, error))?;

        let (time_left, replayed) = replay_log(&names).filter(|_| names.has_marker()).unzip();
        Ok(Self { token: token.max(replayed.unwrap_or(0)), time_left })
    }
}

/// Converts `error` into a [`StateError`] with the file's path and advice for a single server.
pub(crate) fn explain(directory: &Path, error: OpenError) -> StateError {
    of_single(Names::single(directory).explain(error))
}

/// Fails if the log was written in a newer format. Changes nothing.
pub(crate) fn check_log_version(directory: &Path) -> Result<(), StateError> {
    Names::single(directory).check_version().map_err(of_single)
}

fn of_single(error: StateError) -> StateError {
    match error {
        StateError::NodeMemory(file) => StateError::Memory(file),
        StateError::NodeVersion(file) => StateError::Content(file),
        other => other,
    }
}

impl Files for DurableFiles {
    fn size(&mut self, file: FileId) -> io::Result<Option<u64>> {
        self.log.size(file)
    }

    fn read(&mut self, file: FileId, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.log.read(file, offset, buffer)
    }

    fn write(&mut self, file: FileId, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.log.write(file, offset, bytes)
    }

    fn reserve(&mut self, file: FileId, size_bytes: u64) -> io::Result<()> {
        self.log.reserve(file, size_bytes)
    }

    fn truncate(&mut self, file: FileId, size_bytes: u64) -> io::Result<()> {
        self.log.truncate(file, size_bytes)
    }

    fn sync(&mut self, file: FileId) -> io::Result<()> {
        self.log.sync(file)
    }

    fn drop_cache(&mut self, file: FileId) {
        self.log.drop_cache(file);
    }

    fn replace(&mut self, file: FileId, bytes: &[u8]) -> io::Result<()> {
        self.log.replace(file, bytes)
    }

    fn remove(&mut self, file: FileId) -> io::Result<()> {
        self.log.remove(file)
    }

    fn sync_directory(&mut self) -> io::Result<()> {
        self.log.sync_directory()
    }

    fn is_in_place(&mut self) -> io::Result<bool> {
        Ok(!self.state.is_lost() && self.log.is_in_place()?)
    }

    /// Rewrites `state` and reopens the directory. If the server crashes before it has rewritten a
    /// lost log, the next run finds `state` without a log, and waits for the old leases.
    fn open_again(&mut self) -> io::Result<Self> {
        self.state.write_in_log(self.token_floor).map_err(io::Error::other)?;
        let files = Self::new(self.state.clone()).map_err(io::Error::other)?;
        Ok(Self { token_floor: self.token_floor, ..files })
    }
}
