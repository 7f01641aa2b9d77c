//! Carries out the jobs of a node on its files.

use super::files::{FileId, Files, Side};
use super::job::{Job, Outcome, Step};
use super::log_file::Writer;
use super::log_space::LogSpace;
use super::marker::{LogId, Marker, Member, SECTOR_SIZE_BYTES, Standing};
use super::record::{BLOCK_SIZE_BYTES, Base, Record, Snapshot};
use crate::limits::{LOG_FILE_SIZE_BYTES, LOG_SIZE_PER_STORED_SNAPSHOT, SNAPSHOT_PIECE_SIZE_BYTES};
use std::io;

/// A file is at most this many times as large as its space, unless its first record is larger.
const SIZE_PER_SPACE_MAX: u64 = 2;

/// The sizes that decide when the files change. Tests use small ones.
#[derive(Clone, Copy, Debug)]
pub struct Sizes {
    /// A snapshot is due when a log file has this much, unless the last snapshot was large.
    pub log_bytes: u64,
    /// A snapshot is written in parts of this size, and has space in multiples of it.
    pub piece_bytes: usize,
}

impl Sizes {
    pub const USUAL: Self =
        Self { log_bytes: LOG_FILE_SIZE_BYTES, piece_bytes: SNAPSHOT_PIECE_SIZE_BYTES };

    fn log_due_bytes(self, snapshot_bytes: u64) -> u64 {
        self.log_bytes.max(snapshot_bytes.saturating_mul(LOG_SIZE_PER_STORED_SNAPSHOT))
    }

    /// A quarter more, for the records that come while the next snapshot is written.
    fn log_space_bytes(self, snapshot_bytes: u64) -> u64 {
        self.log_due_bytes(snapshot_bytes) / 4 * 5
    }

    /// Half of that quarter is for the wait until the snapshot can begin.
    fn log_overdue_bytes(self, snapshot_bytes: u64) -> u64 {
        self.log_due_bytes(snapshot_bytes) / 8 * 9
    }

    /// The marker, and both pairs of a log file and a snapshot file.
    fn directory_bytes(self, snapshot_bytes: u64) -> u64 {
        let pair = self.log_space_bytes(snapshot_bytes) + self.snapshot_space_bytes(snapshot_bytes);
        BLOCK_SIZE_BYTES as u64 + 2 * pair
    }

    /// Half as much again, for a table that grows.
    const fn snapshot_space_bytes(self, snapshot_bytes: u64) -> u64 {
        (snapshot_bytes / 2 * 3 + 1).next_multiple_of(self.piece_bytes as u64)
    }
}

/// The files of a node. It belongs to the one thread that writes them.
#[derive(Debug)]
pub struct Store<F> {
    pub(super) files: F,
    slot: u8,
    sizes: Sizes,
    /// What this directory says, or would say if it were moved.
    marker: Option<Marker>,
    /// `None` unless the marker is that of a member.
    log: Option<Writer>,
    next_log_id: LogId,
    snapshot_size_bytes: u64,
    has_failed: bool,
    /// The lowest token floor that the marker of a present or former member gets.
    pub(super) token_floor_min: u64,
}

impl<F: Files> Store<F> {
    /// `log_id` is secret and new.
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

    /// For what its owner keeps beside the log.
    pub const fn files_mut(&mut self) -> &mut F {
        &mut self.files
    }

    /// Ends the writing.
    pub fn into_files(self) -> F {
        self.files
    }

    /// Does a job and waits for the disk.
    ///
    /// # Errors
    /// Returns the error of the file system.
    pub fn run(&mut self, job: &Job) -> io::Result<Outcome> {
        let outcome = self.try_step(&job.0);
        self.has_failed = outcome.is_err();
        outcome.map_err(|error| self.with_needed_space(&job.0, error))
    }

    /// Adds to the error of a full disk how much the files take with the next snapshot.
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
        // A first record may be that large by itself, with entries that no snapshot can take yet.
        let log = if matches!(step, Step::Switch { .. }) { None } else { self.log.as_ref() };
        let size_bytes = log.map_or(0, Writer::size_bytes);
        Ok(Outcome::Done {
            wants_snapshot: size_bytes >= due_bytes,
            is_snapshot_overdue: size_bytes
                >= self.sizes.log_overdue_bytes(self.snapshot_size_bytes),
        })
    }

    /// Whether a start would find the log.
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

    /// Leaves files to which the path no longer leads. Syncs of them still succeed, and they would
    /// be an outdated copy of the member. They are retired only when the new place can be written.
    fn reopen_directory(&mut self) -> io::Result<()> {
        let mut files = self.files.open_again()?;
        if let Some(mut marker) = self.marker {
            if let Standing::Member(..) = marker.standing {
                marker.standing = Standing::Retired;
            }
            marker.write(&mut files)?;
            self.write_marker(marker, None)?;
        }
        self.files = files;
        Ok(())
    }

    /// The marker with at least the lowest floor. Permits and promises keep their own floor,
    /// because the next epoch begins there.
    pub(super) fn raise_floor(&self, mut marker: Marker) -> Marker {
        if matches!(marker.standing, Standing::Member(..) | Standing::Retired) {
            marker.token_floor = marker.token_floor.max(self.token_floor_min);
        }
        marker
    }

    /// Writes the marker, and continues the log that it names.
    pub(super) fn write_marker(&mut self, marker: Marker, log: Option<Writer>) -> io::Result<()> {
        marker.write(&mut self.files)?;
        self.marker = Some(marker);
        self.log = log;
        self.log.iter_mut().for_each(|log| log.space.set_marker_written());
        self.next_log_id = blake3::keyed_hash(&self.next_log_id, b"next log").into();
        Ok(())
    }

    /// Notes the size of the log's snapshot, and reserves space for the next ones.
    pub(super) fn set_snapshot_size(&mut self, size_bytes: u64) {
        self.snapshot_size_bytes = size_bytes;
        for file in Side::BOTH.map(FileId::Snapshot) {
            // Without this space, only a later snapshot may fail.
            let _ = self.files.reserve(file, self.sizes.snapshot_space_bytes(size_bytes));
        }
    }

    pub(super) fn write_piece(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let file = FileId::Snapshot(self.log.as_ref().map_or(Side::First, Writer::spare_side));
        self.files.write(file, offset, bytes)?;
        self.files.sync(file)
    }

    /// Returns whether there was space for the record.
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

    /// Writes a new log. It counts once the marker that is returned is written too.
    pub(super) fn create_log(
        &mut self,
        record: &Record,
        snapshot: &Snapshot,
        data: &[u8],
        member: Member,
    ) -> io::Result<(Marker, Writer)> {
        for side in Side::BOTH {
            let log = (FileId::Log(side), self.sizes.log_space_bytes(0));
            let snapshot = (FileId::Snapshot(side), self.sizes.snapshot_space_bytes(0));
            for (file, size_bytes) in [log, snapshot] {
                self.files.reserve(file, size_bytes)?;
                self.files.sync(file)?;
            }
        }

        let token_floor = member.beginning.token_floor.max(record.token_last);
        let standing = Standing::Member(member, self.next_log_id);
        let space = LogSpace::new(self.raise_floor(Marker::new(self.slot, token_floor, standing)));
        let mut log = Writer::new(self.next_log_id, space);
        log.space.grow(&mut self.files, Side::Second, self.sizes.log_space_bytes(0))?;

        if !self.switch(&mut log, record, snapshot, data)? {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok((log.space.marker(), log))
    }

    /// Returns whether there was space for the record. Otherwise the present file stays in use.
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
        // The snapshot's file may be new, also beside an old log.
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

    /// Whether a file has to be cut to this size, so that a table that has shrunk leaves no large
    /// files.
    fn is_too_large(&mut self, file: FileId, size_bytes: u64) -> io::Result<bool> {
        Ok(self.files.size(file)? > Some(SIZE_PER_SPACE_MAX * size_bytes))
    }
}
