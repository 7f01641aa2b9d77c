//! Carries out a node's disk jobs on its files.

use super::files::{FileId, Files, Side};
use super::job::{Job, Outcome, Step};
use super::log_file::Writer;
use super::log_space::LogSpace;
use super::marker::{LogId, Marker, MarkerState, SECTOR_SIZE_BYTES, SavedMember};
use super::record::{BLOCK_SIZE_BYTES, Base, Record, Snapshot};
use crate::limits::{LOG_FILE_SIZE_BYTES, LOG_SIZE_PER_STORED_SNAPSHOT, SNAPSHOT_PIECE_SIZE_BYTES};
use std::io;

/// Limits a log file's growth to this multiple of its normally reserved space, unless its first
/// record needs more. A larger log or snapshot file is truncated when the store next switches to
/// it.
const SIZE_PER_SPACE_MAX: u64 = 2;

/// The sizes that control when and how snapshots are written. Tests use small values.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// A snapshot is due when the log file's records reach this size. The threshold is higher after
    /// a large snapshot.
    pub(crate) log_bytes: u64,
    /// Snapshots are written in pieces of this size, and their disk space is reserved in multiples
    /// of it.
    pub(crate) piece_bytes: usize,
}

impl Sizes {
    pub const USUAL: Self =
        Self { log_bytes: LOG_FILE_SIZE_BYTES, piece_bytes: SNAPSHOT_PIECE_SIZE_BYTES };

    fn log_due_bytes(self, snapshot_bytes: u64) -> u64 {
        self.log_bytes.max(snapshot_bytes.saturating_mul(LOG_SIZE_PER_STORED_SNAPSHOT))
    }

    /// The space to reserve for a log file: a quarter more than the size at which a snapshot is
    /// due, for the records that arrive while that snapshot is being written.
    fn log_space_bytes(self, snapshot_bytes: u64) -> u64 {
        self.log_due_bytes(snapshot_bytes) / 4 * 5
    }

    /// The log size at which a snapshot must start even if another is still being sent to a peer.
    /// It is halfway between the size at which a snapshot is due and the file's reserved size.
    fn log_overdue_bytes(self, snapshot_bytes: u64) -> u64 {
        self.log_due_bytes(snapshot_bytes) / 8 * 9
    }

    /// The disk space needed for the marker, both log files and both snapshot files.
    fn directory_bytes(self, snapshot_bytes: u64) -> u64 {
        let pair = self.log_space_bytes(snapshot_bytes) + self.snapshot_space_bytes(snapshot_bytes);
        BLOCK_SIZE_BYTES as u64 + 2 * pair
    }

    /// The space to reserve for a snapshot file: 1.5 times the snapshot's size, so that the table
    /// can grow.
    const fn snapshot_space_bytes(self, snapshot_bytes: u64) -> u64 {
        (snapshot_bytes / 2 * 3 + 1).next_multiple_of(self.piece_bytes as u64)
    }
}

/// Runs disk jobs on a node's files. It is owned by the one thread that writes them.
#[derive(Debug)]
pub struct Store<F> {
    pub(super) files: F,
    slot: u8,
    sizes: Sizes,
    /// A copy of the marker, whose token floor is raised with each appended record. It is used to
    /// write a new marker if the directory is moved.
    marker: Option<Marker>,
    /// The log's writer. `None` unless the marker says that the node is a member.
    log: Option<Writer>,
    next_log_id: LogId,
    snapshot_size_bytes: u64,
    has_failed: bool,
    /// The minimum token floor to write into the marker of a current or retired member.
    pub(super) token_floor_min: u64,
}

impl<F: Files> Store<F> {
    /// Creates a store without a log. `log_id` must be secret and must not have been used before.
    pub(super) const fn new(files: F, slot: u8, sizes: Sizes, log_id: LogId) -> Self {
        Self {
            files,
            slot,
            sizes,
            marker: None,
            log: None,
            next_log_id: log_id,
            snapshot_size_bytes: 0,
            has_failed: false,
            token_floor_min: 0,
        }
    }

    /// Gives access to the files, so that the caller can keep its own state next to the log.
    pub const fn files_mut(&mut self) -> &mut F {
        &mut self.files
    }

    /// Consumes the store and returns its files.
    pub fn into_files(self) -> F {
        self.files
    }

    /// Runs a job, blocking until its writes are synced.
    ///
    /// # Errors
    /// Returns the error of the file system.
    pub fn run(&mut self, job: &Job) -> io::Result<Outcome> {
        let outcome = self.try_step(&job.0);
        self.has_failed = outcome.is_err();
        outcome.map_err(|error| self.with_needed_space(&job.0, error))
    }

    /// If `error` means that the disk is full, adds to its message how much space the node's files
    /// need.
    fn with_needed_space(&self, step: &Step, error: io::Error) -> io::Error {
        if !matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
            return error;
        }
        let snapshot_bytes = match step {
            Step::Piece { offset, bytes } => offset + bytes.len() as u64,
            Step::Switch { data, .. } => data.len() as u64,
            Step::Marker(_) | Step::Record { .. } => 0,
        };
        let bytes = self.sizes.directory_bytes(snapshot_bytes.max(self.snapshot_size_bytes));
        let text =
            format!("{error}; this node's files need at least {} MiB", bytes.div_ceil(1 << 20));
        io::Error::new(error.kind(), text)
    }

    fn try_step(&mut self, step: &Step) -> io::Result<Outcome> {
        let checks_directory = match step {
            Step::Marker(_) | Step::Piece { offset: 0, .. } | Step::Switch { .. } => true,
            Step::Piece { .. } => self.has_failed,
            Step::Record { checks_directory, .. } => self.has_failed || *checks_directory,
        };
        if checks_directory && !self.is_intact()? {
            self.reopen_directory()?;
            if !matches!(step, Step::Marker(_)) {
                return Ok(Outcome::Moved);
            }
        }

        let fits = match step {
            Step::Marker(marker) => {
                self.write_marker(self.raise_floor(*marker), None).map(|()| true)?
            }
            Step::Piece { offset, bytes } => self.write_piece(*offset, bytes).map(|()| true)?,
            Step::Record { record, .. } => self.append(record)?,
            Step::Switch { record, snapshot, data, member } => match self.log.take() {
                Some(mut log) => {
                    let switched = self.switch(&mut log, record, snapshot, data);
                    self.log = Some(log);
                    switched?
                }
                None => {
                    let (marker, log) = self.create_log(record, snapshot, data, *member)?;
                    self.write_marker(marker, Some(log)).map(|()| true)?
                }
            },
        };
        if !fits {
            return Ok(Outcome::NoSpace);
        }

        let due_bytes = self.sizes.log_due_bytes(self.snapshot_size_bytes);
        // Never ask for a snapshot straight after a switch. The first record alone may exceed the
        // threshold, with unapplied entries that no snapshot can include yet.
        let log = if matches!(step, Step::Switch { .. }) { None } else { self.log.as_ref() };
        let size_bytes = log.map_or(0, Writer::size_bytes);
        Ok(Outcome::Done {
            wants_snapshot: size_bytes >= due_bytes,
            is_snapshot_overdue: size_bytes
                >= self.sizes.log_overdue_bytes(self.snapshot_size_bytes),
        })
    }

    /// Whether the files are still in place and not truncated, so that a restart would find the
    /// log.
    fn is_intact(&mut self) -> io::Result<bool> {
        if !self.files.is_in_place()? {
            return Ok(false);
        }
        let Some(log) = &self.log else { return Ok(true) };

        let snapshot = FileId::Snapshot(log.spare_side().other());
        Ok(self.files.size(FileId::Marker)? == Some(SECTOR_SIZE_BYTES as u64)
            && self.files.size(snapshot)? >= Some(self.snapshot_size_bytes)
            && !log.space.is_truncated(&mut self.files)?)
    }

    /// Switches to the directory that is now at the configured path. Syncs of the old files would
    /// still succeed, and those files would become an outdated copy of the member. So they are
    /// marked as retired, but only once the new directory has been written successfully.
    fn reopen_directory(&mut self) -> io::Result<()> {
        let mut files = self.files.open_again()?;
        if let Some(mut marker) = self.marker {
            if let MarkerState::Member(..) = marker.state {
                marker.state = MarkerState::Retired;
            }
            marker.write(&mut files)?;
            self.write_marker(marker, None)?;
        }
        self.files = files;
        Ok(())
    }

    /// Raises the marker's token floor to at least `token_floor_min`. Permits and promises keep
    /// their floor, because the next epoch's tokens are derived from it.
    pub(super) fn raise_floor(&self, mut marker: Marker) -> Marker {
        if matches!(marker.state, MarkerState::Member(..) | MarkerState::Retired) {
            marker.token_floor = marker.token_floor.max(self.token_floor_min);
        }
        marker
    }

    /// Writes the marker, and makes `log` the current log. The marker must refer to that log.
    pub(super) fn write_marker(&mut self, marker: Marker, log: Option<Writer>) -> io::Result<()> {
        marker.write(&mut self.files)?;
        self.marker = Some(marker);
        self.log = log;
        self.log.iter_mut().for_each(|log| log.space.set_marker_written());
        self.next_log_id = blake3::keyed_hash(&self.next_log_id, b"next log").into();
        Ok(())
    }

    /// Records the size of the current snapshot, and reserves space for future snapshots.
    pub(super) fn set_snapshot_size(&mut self, size_bytes: u64) {
        self.snapshot_size_bytes = size_bytes;
        for file in Side::BOTH.map(FileId::Snapshot) {
            // Ignore a full disk here. At worst, a later snapshot will fail.
            let _ = self.files.reserve(file, self.sizes.snapshot_space_bytes(size_bytes));
        }
    }

    pub(super) fn write_piece(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let file = FileId::Snapshot(self.log.as_ref().map_or(Side::First, Writer::spare_side));
        self.files.write(file, offset, bytes)?;
        self.files.sync(file)
    }

    /// Appends a record to the log. Returns `false` if there was no space for it.
    pub(super) fn append(&mut self, record: &Record) -> io::Result<bool> {
        let log = self.log.as_mut().expect("records follow a snapshot");
        let size_bytes_max =
            SIZE_PER_SPACE_MAX * self.sizes.log_space_bytes(self.snapshot_size_bytes);
        let fits = log.append(&mut self.files, record, None, size_bytes_max)?;
        if let Some(marker) = &mut self.marker {
            marker.token_floor = marker.token_floor.max(record.token_last);
        }
        Ok(fits)
    }

    /// Writes a new log, which becomes valid once the caller has written the returned marker.
    pub(super) fn create_log(
        &mut self,
        record: &Record,
        snapshot: &Snapshot,
        data: &[u8],
        member: SavedMember,
    ) -> io::Result<(Marker, Writer)> {
        for side in Side::BOTH {
            let log = (FileId::Log(side), self.sizes.log_space_bytes(0));
            let snapshot = (FileId::Snapshot(side), self.sizes.snapshot_space_bytes(0));
            for (file, size_bytes) in [log, snapshot] {
                self.files.reserve(file, size_bytes)?;
                self.files.sync(file)?;
            }
        }

        let token_floor = member.epoch_start.token_floor.max(record.token_last);
        let state = MarkerState::Member(member, self.next_log_id);
        let space = LogSpace::new(self.raise_floor(Marker::new(self.slot, token_floor, state)));
        let mut log = Writer::new(self.next_log_id, space);
        log.space.grow(&mut self.files, Side::Second, self.sizes.log_space_bytes(0))?;

        if !self.switch(&mut log, record, snapshot, data)? {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok((log.space.marker(), log))
    }

    /// Switches to the spare log file, with `record` as its first record. Returns `false` if there
    /// was no space for the record, in which case the current file stays in use.
    fn switch(
        &mut self,
        log: &mut Writer,
        record: &Record,
        snapshot: &Snapshot,
        data: &[u8],
    ) -> io::Result<bool> {
        let side = log.spare_side();
        let size_bytes = data.len() as u64;
        let snapshot_space = self.sizes.snapshot_space_bytes(size_bytes);
        let log_space = self.sizes.log_space_bytes(size_bytes);

        if self.is_too_large(FileId::Log(side), log_space)? {
            log.space.truncate(&mut self.files, side, log_space)?;
        }
        if self.is_too_large(FileId::Snapshot(side), snapshot_space)? {
            self.files.truncate(FileId::Snapshot(side), snapshot_space)?;
        }
        log.space.grow(&mut self.files, side, log_space)?;
        // The snapshot file may have just been created, even if the log isn't new.
        self.files.sync_directory()?;

        let base = Base {
            snapshot: snapshot.clone(),
            size_bytes,
            checksum: blake3::hash(data),
            log_size_bytes: self.sizes.log_bytes,
        };
        let fits = log.append(&mut self.files, record, Some(&base), u64::MAX)?;
        if fits {
            self.set_snapshot_size(size_bytes);
        }
        Ok(fits)
    }

    /// Whether a file is so much larger than `size_bytes` that it should be truncated. This frees
    /// disk space after the table has shrunk.
    fn is_too_large(&mut self, file: FileId, size_bytes: u64) -> io::Result<bool> {
        Ok(self.files.size(file)? > Some(SIZE_PER_SPACE_MAX * size_bytes))
    }
}
