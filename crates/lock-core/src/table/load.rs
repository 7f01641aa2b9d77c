//! Saving a table for a later process, with the time that its leases and waits have left.
//!
//! The format is that of a canonical snapshot with 8 more bytes after each record: the time left in
//! nanoseconds. A long hold has 8 further ones: the time since its grant. It is written and read in
//! pieces, so that a large table needs no second copy.

use alloc::vec::Vec;

use crate::limits::{KEY_SIZE_BYTES_MAX, SET_KEY_COUNT_MAX};
use crate::snapshot::encode::{HEADER_SIZE_BYTES, RECORD_HEAD_SIZE_BYTES, Reader};
use crate::store::holds::Hold;
use crate::store::keys::WARMED_KEY_COUNT;
use crate::store::node::State;
use crate::table::LockTable;
use crate::table::restore::{Header, Restoration, SnapshotFault};
use crate::time::Instant;

/// About the size of the pieces in which a table is written.
const PIECE_SIZE_BYTES: usize = 64 * 1024;
/// A record without its keys, and its time left.
const RECORD_SIZE_BYTES_WITHOUT_KEYS: usize = RECORD_HEAD_SIZE_BYTES + 8;
/// What a long hold has beyond that: its count, and the time since its grant.
const HOLD_SIZE_BYTES: usize = 2 + 8;
/// A long hold's record with the most and the longest keys. A waiter's since is shorter.
const RECORD_SIZE_BYTES_MAX: usize =
    RECORD_SIZE_BYTES_WITHOUT_KEYS + SET_KEY_COUNT_MAX * (1 + KEY_SIZE_BYTES_MAX) + HOLD_SIZE_BYTES;

impl LockTable {
    /// Passes the encoded state to `write`, piece by piece. Deadlines are relative to `now`.
    ///
    /// # Errors
    /// Returns the first error of `write`.
    pub fn save<E>(
        &self,
        now: Instant,
        mut write: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let now = now.max(self.clock);
        let mut piece = Vec::with_capacity(PIECE_SIZE_BYTES + RECORD_SIZE_BYTES_MAX);
        let mut result = Ok(());
        self.encode_header(&mut piece);
        self.visit_in_order(|index| {
            if piece.len() >= PIECE_SIZE_BYTES && result.is_ok() {
                result = write(&piece);
                piece.clear();
            }
            if result.is_ok() {
                self.encode_timed_record(index, self.format(), Some(now), &mut piece);
            }
        });
        result.and_then(|()| write(&piece))
    }

    /// Moves the table to another clock, on which `to` is what `from` was on the last one. Every
    /// lease and wait keeps the time that it has left. Includes [`LockTable::rearm_due`].
    pub fn change_clock(&mut self, from: Instant, to: Instant) {
        let from = from.max(self.clock);
        for index in 0..self.nodes.slot_count() {
            if let Some(hold) = self.hold(index) {
                let moved = Hold::new(hold.renewal_count(), hold.held_nanoseconds(from), to);
                self.holds.set(index, moved);
            }
            let node = self.nodes.get_mut(index);
            if matches!(node.state, State::Holding | State::Waiting | State::Dropping) {
                node.deadline = to.after(from.until(node.deadline));
            }
        }
        self.clock = to;
        self.rearm_due();
    }

    /// Returns an upper bound, in bytes, of what [`LockTable::save`] would write if all waiters
    /// were dropped before. Takes constant time.
    pub fn saved_size_max(&self) -> usize {
        let records = self.grant_count() * RECORD_SIZE_BYTES_WITHOUT_KEYS
            + self.holds.count() * HOLD_SIZE_BYTES;
        HEADER_SIZE_BYTES + records + self.keys.encoded_size_max()
    }
}

/// Loads a table that [`LockTable::save`] has written. Accepts untrusted bytes, like
/// [`LockTable::decode_snapshot`].
#[derive(Debug)]
pub struct Loader {
    hash_seed: [u8; 16],
    now: Instant,
    /// The size of all pieces together, or 0 if it is not known.
    size_bytes: usize,
    memory_left: usize,
    /// `None` until the header is complete.
    restoration: Option<Restoration>,
    /// The beginning of an incomplete record.
    rest: Vec<u8>,
}

impl Loader {
    /// Starts loading. Leases and waits continue at `now` with the time that they had left.
    /// `hash_seed` is that of [`LockTable::new`].
    pub const fn new(hash_seed: [u8; 16], now: Instant) -> Self {
        let (size_bytes, memory_left) = (0, usize::MAX);
        Self { hash_seed, now, size_bytes, memory_left, restoration: None, rest: Vec::new() }
    }

    /// Notes the size of all pieces together, before the first. A large table then loads faster.
    pub const fn expect_size(&mut self, size_bytes: usize) {
        self.size_bytes = size_bytes;
    }

    /// Notes how much more memory the table may allocate for the next pieces. The requests in the
    /// piece with the header are not limited.
    pub fn set_memory_left(&mut self, bytes: usize) {
        self.memory_left = bytes;
        if let Some(restoration) = &mut self.restoration {
            restoration.set_memory_left(bytes);
        }
    }

    /// Takes the next piece, of any size.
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

    /// Returns the table after the last piece.
    ///
    /// # Errors
    /// Returns a [`SnapshotFault`] if the table is invalid or incomplete.
    pub fn finish(self) -> Result<LockTable, SnapshotFault> {
        match self.restoration {
            Some(restoration) if self.rest.is_empty() => restoration.finish(),
            _ => Err(SnapshotFault::Size),
        }
    }

    /// Takes the header or a record. Returns `false` if the input is incomplete.
    fn take_next(&mut self, reader: &mut Reader<'_>) -> Result<bool, SnapshotFault> {
        let Some(restoration) = &mut self.restoration else {
            if reader.remaining() < HEADER_SIZE_BYTES {
                return Ok(false);
            }
            let header = Header::read(reader)?;
            let restoration = Restoration::new(header, self.hash_seed, self.now);
            self.restoration.insert(restoration).expect(self.size_bytes, self.memory_left);
            return Ok(true);
        };
        let mut ahead = *reader;
        let record = restoration.read(&mut ahead);
        let times = record.as_ref().and_then(|record| record.read_times(&mut ahead));
        let (Some(record), Some(times)) = (record, times) else {
            // No valid record is that long.
            let is_too_long = reader.remaining() >= RECORD_SIZE_BYTES_MAX;
            return if is_too_long { Err(SnapshotFault::Size) } else { Ok(false) };
        };
        *reader = ahead;
        let index = restoration.restore(&record)?;
        restoration.set_times(index, times)?;
        Ok(true)
    }
}
