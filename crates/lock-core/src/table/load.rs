//! Loads a table that an earlier process has saved. The input is streamed in pieces, so that a
//! large table never has to be in memory twice.

use alloc::vec::Vec;

use super::LockTable;
use super::restore::Restoration;
use crate::snapshot::decode::{Reader, SnapshotFault};
use crate::snapshot::{HEADER_SIZE_BYTES, Header, RECORD_SIZE_BYTES_MAX};
use crate::store::keys::WARMED_KEY_COUNT;
use crate::time::Instant;

/// Loads a table that [`LockTable::save`] has written. Accepts untrusted bytes, like
/// [`LockTable::decode_snapshot`].
#[derive(Debug)]
pub struct Loader {
    hash_seed: [u8; 16],
    now: Instant,
    /// The total size of the input, or 0 if it is unknown.
    size_bytes: usize,
    memory_left: usize,
    /// `None` until the header is complete.
    restoration: Option<Restoration>,
    /// Buffered input that doesn't form a complete header or record yet.
    rest: Vec<u8>,
}

impl Loader {
    /// Starts loading. Leases and waits resume at `now` with the time that they had left. See
    /// [`LockTable::new`] for `hash_seed`.
    pub const fn new(hash_seed: [u8; 16], now: Instant) -> Self {
        Self {
            hash_seed,
            now,
            size_bytes: 0,
            memory_left: usize::MAX,
            restoration: None,
            rest: Vec::new(),
        }
    }

    /// Sets the total size of the input, which lets a large table load faster. Call this before the
    /// first [`Self::push`].
    pub const fn expect_size(&mut self, size_bytes: usize) {
        self.size_bytes = size_bytes;
    }

    /// Sets how much more memory the table may allocate. Call this before each [`Self::push`].
    /// Records that arrive in the same piece as the end of the header aren't subject to the limit.
    pub fn set_memory_left(&mut self, bytes: usize) {
        self.memory_left = bytes;
        if let Some(restoration) = &mut self.restoration {
            restoration.set_memory_left(bytes);
        }
    }

    /// Loads the next piece of the input, which may have any size.
    ///
    /// # Errors
    /// Returns a [`SnapshotFault`] if the table is invalid or needs more memory.
    pub fn push(&mut self, piece: &[u8]) -> Result<(), SnapshotFault> {
        let mut rest = core::mem::take(&mut self.rest);
        rest.extend_from_slice(piece);

        let mut reader = Reader::new(&rest);
        for count in 0.. {
            if let Some(restoration) = &mut self.restoration
                && count % WARMED_KEY_COUNT == 0
            {
                restoration.warm_timed(reader);
            }
            if !self.take_next(&mut reader)? {
                break;
            }
        }

        let used = rest.len() - reader.remaining();
        rest.drain(..used);
        self.rest = rest;
        Ok(())
    }

    /// Returns the loaded table. Call this after pushing all the input.
    ///
    /// # Errors
    /// Returns a [`SnapshotFault`] if the table is invalid or incomplete.
    pub fn finish(self) -> Result<LockTable, SnapshotFault> {
        match self.restoration {
            Some(restoration) if self.rest.is_empty() => restoration.finish(),
            _ => Err(SnapshotFault::Size),
        }
    }

    /// Consumes the header or the next record. Returns `false` if more input is needed.
    fn take_next(&mut self, reader: &mut Reader<'_>) -> Result<bool, SnapshotFault> {
        let Some(restoration) = &mut self.restoration else {
            if reader.remaining() < HEADER_SIZE_BYTES {
                return Ok(false);
            }
            let header = Header::read(reader)?;
            let restoration = Restoration::new(header, self.hash_seed, self.now);
            self.restoration.insert(restoration).presize(self.size_bytes, self.memory_left);
            return Ok(true);
        };

        let mut ahead = *reader;
        let record = restoration.read(&mut ahead);
        let times = record.as_ref().and_then(|record| record.read_times(&mut ahead));
        let (Some(record), Some(times)) = (record, times) else {
            // If even the largest record would fit, the input is invalid rather than incomplete.
            let is_too_long = reader.remaining() >= RECORD_SIZE_BYTES_MAX;
            return if is_too_long { Err(SnapshotFault::Size) } else { Ok(false) };
        };
        *reader = ahead;

        let index = restoration.restore(&record)?;
        restoration.set_times(index, times)?;
        Ok(true)
    }
}
