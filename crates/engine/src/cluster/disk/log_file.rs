//! Reading and writing the records of the two log files.

use super::files::{FileId, Files, Side, read_part};
use super::log_space::LogSpace;
use super::marker::LogId;
use super::record::{BLOCK_SIZE_BYTES, Base, HEAD_SIZE_BYTES, Head, Record, is_whole};
use bytes::Bytes;
use std::io;

/// A log file is zero-filled ahead of its records in steps of this size. Later syncs are then
/// faster, because they change no file system metadata.
const FILL_SIZE_BYTES: u64 = 256 * 1024;
/// When a log file must grow to fit a record, it gets up to 1/`GROWTH_DIVISOR` extra, because
/// growing takes three syncs.
const GROWTH_DIVISOR: u64 = 8;
/// The largest write buffer that is kept for reuse. A larger one is freed after the write.
const KEPT_BUFFER_SIZE_BYTES: usize = 1024 * 1024;
/// How many bytes are read at a time when scanning a log file for records.
const SEARCH_SIZE_BYTES: u64 = 256 * BLOCK_SIZE_BYTES as u64;

/// Where a record is, or where the next one goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) side: Side,
    pub(super) offset: u64,
}

/// A record with a valid checksum.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) place: Place,
    pub(super) sequence: u64,
    pub(super) bytes: Bytes,
}

impl Found {
    pub(super) const fn next_place(&self) -> Place {
        let size_bytes = self.bytes.len().next_multiple_of(BLOCK_SIZE_BYTES) as u64;
        Place { offset: self.place.offset + size_bytes, ..self.place }
    }
}

/// Finds the records of one log.
pub(super) struct Reader {
    id: LogId,
    /// The size of each log file in bytes, indexed by `Side`. 0 for a missing file.
    sizes: [u64; 2],
}

impl Reader {
    pub(super) fn new(files: &mut impl Files, id: LogId) -> io::Result<Self> {
        let [first, second] = Side::BOTH.map(|side| files.size(FileId::Log(side)));
        Ok(Self { id, sizes: [first?.unwrap_or(0), second?.unwrap_or(0)] })
    }

    pub(super) fn shortest_size_bytes(&self) -> u64 {
        self.sizes[0].min(self.sizes[1])
    }

    pub(super) fn read(&self, files: &mut impl Files, place: Place) -> io::Result<Option<Found>> {
        let file = FileId::Log(place.side);
        let size_left = self.sizes[place.side as usize].saturating_sub(place.offset);
        let mut head = [0; HEAD_SIZE_BYTES];
        if size_left < HEAD_SIZE_BYTES as u64 {
            return Ok(None);
        }
        files.read(file, place.offset, &mut head)?;
        let Some(head) = Head::decode(&head).filter(|head| head.size_bytes <= size_left) else {
            return Ok(None);
        };
        let bytes = read_part(files, file, place.offset, head.size_bytes, usize::MAX)?;
        let is_whole = is_whole(&bytes, &self.id);
        Ok(is_whole.then(|| Found { place, sequence: head.sequence, bytes: bytes.into() }))
    }

    /// Scans both log files for the valid record with the highest sequence number, ignoring records
    /// numbered below `sequence`.
    pub(super) fn newest_from(
        &self,
        files: &mut impl Files,
        mut sequence: u64,
    ) -> io::Result<Option<Found>> {
        let mut newest = None;
        let mut piece = Vec::new();
        for (side, size) in Side::BOTH.into_iter().zip(self.sizes) {
            for start in (0..size).step_by(SEARCH_SIZE_BYTES as usize) {
                piece.resize(SEARCH_SIZE_BYTES.min(size - start) as usize, 0);
                files.read(FileId::Log(side), start, &mut piece)?;
                let offsets = (start..).step_by(BLOCK_SIZE_BYTES);
                for (offset, block) in offsets.zip(piece.chunks(BLOCK_SIZE_BYTES)) {
                    if Head::decode(block).is_some_and(|head| head.sequence >= sequence)
                        && let Some(found) = self.read(files, Place { side, offset })?
                    {
                        sequence = found.sequence;
                        newest = Some(found);
                    }
                }
            }
        }
        Ok(newest)
    }
}

/// Adds records to one log. After an error, the same record has to be written again.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) space: LogSpace,
    id: LogId,
    place: Place,
    sequence: u64,
    /// The offset up to which this process has written records or zeros to each log file, indexed
    /// by `Side`.
    filled: [u64; 2],
    buffer: Vec<u8>,
}

impl Writer {
    /// Creates a writer for an empty log. It starts on `Side::Second`, so that the first record
    /// switches to `Side::First`.
    pub(super) const fn new(id: LogId, space: LogSpace) -> Self {
        let place = Place { side: Side::Second, offset: 0 };
        Self { space, id, place, sequence: 0, filled: [0; 2], buffer: Vec::new() }
    }

    /// Creates a writer that continues after the `last` record. That record is rewritten first,
    /// because after a kill or a failed sync it may exist only in the page cache.
    pub(super) fn resume(
        files: &mut impl Files,
        id: LogId,
        mut space: LogSpace,
        last: &Found,
    ) -> io::Result<Self> {
        let file = FileId::Log(last.place.side);
        files.write(file, last.place.offset, &last.bytes)?;
        files.sync(file)?;
        // Put each file's size into the marker, and allocate its space. An older marker may lack
        // the sizes, and a copied file may have lost its reserved space.
        for side in Side::BOTH {
            let size_bytes = files.size(FileId::Log(side))?.unwrap_or(0);
            space.grow(files, side, size_bytes)?;
        }
        let sequence = last.sequence.saturating_add(1);
        Ok(Self { place: last.next_place(), sequence, ..Self::new(id, space) })
    }

    /// The side whose log and snapshot files are not in use, and may be overwritten.
    pub(super) const fn spare_side(&self) -> Side {
        self.place.side.other()
    }

    /// The size of the records since the last snapshot.
    pub(super) const fn size_bytes(&self) -> u64 {
        self.place.offset
    }

    /// Writes and syncs a record. With a `base`, it becomes the first record of the spare log file.
    /// Returns `false` if the record doesn't fit, because the disk is full or the file would have
    /// to grow beyond `size_bytes_max`.
    pub(super) fn append(
        &mut self,
        files: &mut impl Files,
        record: &Record,
        base: Option<&Base>,
        size_bytes_max: u64,
    ) -> io::Result<bool> {
        let place = base.map_or(self.place, |_| Place { side: self.spare_side(), offset: 0 });
        record.encode(base, self.sequence, &self.id, &mut self.buffer);
        let end = place.offset + self.buffer.len() as u64;

        if end > self.space.size_bytes(place.side) && end <= size_bytes_max {
            self.space.grow(files, place.side, size_bytes_max.min(end + end / GROWTH_DIVISOR))?;
        }
        let file = FileId::Log(place.side);
        let size = self.space.size_bytes(place.side);
        if end > size {
            return Ok(false);
        }

        let mut filled = self.filled[place.side as usize];
        if end > filled {
            filled = end.next_multiple_of(FILL_SIZE_BYTES).min(size);
            self.buffer.resize((filled - place.offset) as usize, 0);
        }

        let written = files.write(file, place.offset, &self.buffer);
        if self.buffer.capacity() > KEPT_BUFFER_SIZE_BYTES {
            self.buffer = Vec::new();
        }
        written.and_then(|()| files.sync(file))?;
        if filled > self.filled[place.side as usize] {
            // Linux may cache the zeros as one large folio, and would then count all of it as
            // written for each record.
            files.drop_cache(file);
        }
        if base.is_some() {
            self.space.set_first_sequence(files, self.sequence)?;
        }

        self.filled[place.side as usize] = filled;
        self.place = Place { offset: end, ..place };
        self.sequence = self.sequence.saturating_add(1);
        Ok(true)
    }
}
