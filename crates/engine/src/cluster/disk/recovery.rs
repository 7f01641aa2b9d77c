//! Restores a member from its log and snapshot files.

use super::files::{FileId, Files, Side, read_part};
use super::log_file::{Found, Place, Reader};
use super::log_space::LogSpace;
use super::marker::LogId;
use super::record::{Base, Record};
use crate::cluster::log::replica::Replica;
use crate::peer::version::Version;
use std::io;
use ticketing_lock_core::{Instant, SnapshotFault};
use ticketing_raft_log::{NodeId, Replay, SavedLog};

/// Why a state directory cannot be used. None of these errors destroys the saved state.
#[derive(Debug)]
pub enum OpenError {
    Io(io::Error),
    /// The locks in this file need more memory than there is.
    Memory(FileId),
    /// A newer version of the program has written this file.
    Newer(FileId),
    /// The directory belongs to the given slot, which isn't the configured one.
    Slot(u8),
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl OpenError {
    /// Converts the error of [`read_part`].
    pub(super) fn reading(file: FileId, error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::OutOfMemory {
            Self::Memory(file)
        } else {
            Self::Io(error)
        }
    }
}

/// Why a member cannot be restored.
pub(super) enum Failure {
    /// The files are damaged, for the given reason. They may lack data that the member has
    /// acknowledged.
    Damage(&'static str),
    Error(OpenError),
    /// The member's own log shows that it was removed from the cluster.
    Removed,
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Error(OpenError::reading(FileId::Marker, error))
    }
}

const TRUNCATED: Failure = Failure::Damage("a log file is missing or too short");
pub(super) const INCONSISTENT: Failure = Failure::Damage("its log records are inconsistent");

/// A member's state, as recovered from its files.
pub(super) struct Recovered {
    pub(super) log: SavedLog,
    /// The last record, without its entries.
    pub(super) record: Record,
    pub(super) last: Found,
    /// The sequence number of the first record in the current log file.
    pub(super) first_sequence: u64,
    pub(super) snapshot_size_bytes: u64,
}

/// The replica to restore a member's locks into, and the limits for doing so.
pub(super) struct Recovery<'a> {
    pub(super) replica: &'a mut Replica,
    /// The newest version of the cluster protocol that this process knows.
    pub(super) version: Version,
    pub(super) memory_left: &'a dyn Fn() -> usize,
}

impl Recovery<'_> {
    /// Loads the snapshot and replays the committed entries after it, without modifying any file.
    /// Each entry is applied as of the time in its record, so that leases don't start afresh.
    pub(super) fn run(
        mut self,
        files: &mut impl Files,
        node: NodeId,
        id: LogId,
        space: &LogSpace,
    ) -> Result<Recovered, Failure> {
        if space.is_truncated(files)? {
            return Err(TRUNCATED);
        }

        let reader = Reader::new(files, id)?;
        let [first, second] = Side::BOTH.map(|side| reader.read(files, Place { side, offset: 0 }));
        let newer = [first?, second?].into_iter().flatten().max_by_key(|found| found.sequence);
        let mut last = newer.ok_or(Failure::Damage("its log is missing its first record"))?;
        let side = last.place.side;
        let first_sequence = last.sequence;
        if first_sequence < space.marker().first_sequence {
            return Err(Failure::Damage("its newer log file has lost its first record"));
        }

        let (mut record, base) = self.decode(&last)?;
        let base = base.ok_or(INCONSISTENT)?;
        if reader.shortest_size_bytes() < base.log_size_bytes {
            return Err(TRUNCATED);
        }
        self.load(files, FileId::Snapshot(side), &base)?;

        let mut replay = Replay::new(node, base.snapshot.meta);
        loop {
            self.apply(&mut replay, &mut record, side)?;
            let next = reader.read(files, last.next_place())?;
            let follows = |next: &Found| next.sequence.checked_sub(1) == Some(last.sequence);
            let Some(next) = next.filter(follows) else { break };
            record = self.decode(&next)?.0;
            last = next;
        }

        // Only report damage if a newer record is valid. An invalid last record looks the same as a
        // torn write, and one power cut can tear the last record on every node.
        if reader.newest_from(files, last.sequence.saturating_add(1))?.is_some() {
            return Err(Failure::Damage("a record in the middle of its log is damaged"));
        }

        let log = replay.finish();
        let snapshot_size_bytes = base.size_bytes;
        Ok(Recovered { log, record, last, first_sequence, snapshot_size_bytes })
    }

    fn decode(&self, found: &Found) -> Result<(Record, Option<Base>), Failure> {
        let (record, base) = Record::decode(&found.bytes).ok_or(INCONSISTENT)?;
        if record.version > self.version {
            return Err(Failure::Error(OpenError::Newer(FileId::Log(found.place.side))));
        }
        Ok((record, base))
    }

    fn load(&mut self, files: &mut impl Files, file: FileId, base: &Base) -> Result<(), Failure> {
        const DAMAGED: Failure = Failure::Damage("its snapshot is missing or damaged");
        if files.size(file)? < Some(base.size_bytes) {
            return Err(DAMAGED);
        }
        let data = read_part(files, file, 0, base.size_bytes, (self.memory_left)());
        let data = data.map_err(|error| Failure::Error(OpenError::reading(file, error)))?;
        if blake3::hash(&data) != base.checksum {
            return Err(DAMAGED);
        }
        match self.replica.at(base.snapshot.time).load(&data, base.snapshot.form, self.memory_left)
        {
            Ok(()) => Ok(()),
            Err(SnapshotFault::Memory) => Err(Failure::Error(OpenError::Memory(file))),
            Err(_) => Err(DAMAGED),
        }
    }

    fn apply(
        &mut self,
        replay: &mut Replay,
        record: &mut Record,
        side: Side,
    ) -> Result<(), Failure> {
        let entries = std::mem::take(&mut record.write.entries);
        let write = ticketing_raft_log::Write { entries, ..record.write };
        replay.add(write, record.time.as_nanos()).map_err(|_| INCONSISTENT)?;
        replay.apply(|entry, time| {
            let fits =
                self.replica.at(Instant::from_nanos(time)).replay(entry, (self.memory_left)());
            if fits { Ok(()) } else { Err(Failure::Error(OpenError::Memory(FileId::Log(side)))) }
        })
    }
}
