//! The methods of [`LockTable`] that encode, hash, save and decode snapshots of its state.

use alloc::vec::Vec;

use super::{LockTable, restore};
use crate::snapshot::decode::SnapshotFault;
use crate::snapshot::export::Export;
use crate::snapshot::{
    Format, HEADER_SIZE_BYTES, HOLD_SIZE_BYTES, Header, RECORD_SIZE_BYTES_MAX,
    RECORD_SIZE_BYTES_WITHOUT_KEYS, Stored, encode,
};
use crate::time::Instant;

/// The digest is computed over chunks of about this size.
const DIGEST_CHUNK_SIZE_BYTES: usize = 64 * 1024;
/// Approximate size of the pieces that [`LockTable::save`] writes.
const PIECE_SIZE_BYTES: usize = 64 * 1024;

impl LockTable {
    fn header(&self) -> Header {
        Header {
            format: Format::of(&self.store),
            limits: self.limits,
            token_last: self.token_last,
            arrival_last: self.arrival_last,
            history: self.history.get(),
            grant_count: self.grant_count(),
            waiter_count: self.waiter_count(),
        }
    }

    /// Appends the canonical encoding of the state. Equal states have equal encodings.
    pub fn encode_snapshot(&self, out: &mut Vec<u8>) {
        self.header().write(out);
        let format = Format::of(&self.store);
        encode::visit_in_order(&self.store, |index| {
            encode::record(&self.store, index, format, out)
        });
    }

    /// Returns the BLAKE3 hash of the canonical encoding. This encodes every request, so use
    /// [`LockTable::history`] for frequent comparisons.
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        let mut chunk = Vec::with_capacity(DIGEST_CHUNK_SIZE_BYTES * 2);
        self.header().write(&mut chunk);
        let format = Format::of(&self.store);
        encode::visit_in_order(&self.store, |index| {
            encode::record(&self.store, index, format, &mut chunk);
            if chunk.len() >= DIGEST_CHUNK_SIZE_BYTES {
                hasher.update(&chunk);
                chunk.clear();
            }
        });
        hasher.update(&chunk);
        hasher.finalize().into()
    }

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
        self.header().write(&mut piece);

        let format = Format::of(&self.store);
        encode::visit_in_order(&self.store, |index| {
            if piece.len() >= PIECE_SIZE_BYTES && result.is_ok() {
                result = write(&piece);
                piece.clear();
            }
            if result.is_ok() {
                encode::timed_record(&self.store, index, format, Some(now), &mut piece);
            }
        });
        result.and_then(|()| write(&piece))
    }

    /// Returns an upper bound on the bytes that [`LockTable::save`] would write after all waiters
    /// have been dropped. Takes constant time.
    pub fn saved_size_max(&self) -> usize {
        let records = self.grant_count() * RECORD_SIZE_BYTES_WITHOUT_KEYS
            + self.store.hold_count() * HOLD_SIZE_BYTES;
        HEADER_SIZE_BYTES + records + self.store.keys().encoded_size_max()
    }

    /// Starts a snapshot of the current state, to be taken in slices. Abandons any snapshot that is
    /// already in progress.
    pub fn begin_snapshot(&mut self) {
        self.export = Some(Export::new(self.header(), &self.store, None));
    }

    /// Like [`LockTable::begin_snapshot`], but includes the time left on each lease and wait at
    /// `now`. Decode the result with [`LockTable::decode_stored`] and [`crate::Stored::Timed`].
    pub fn begin_timed_snapshot(&mut self, now: Instant) {
        self.export = Some(Export::new(self.header(), &self.store, Some(now.max(self.clock))));
    }

    /// Appends the next slice of the snapshot, and returns whether more follow. A slice covers up
    /// to `node_count_max` storage nodes, plus any requests that were encoded early because they
    /// were about to change. Concatenate the slices before decoding them.
    pub fn continue_snapshot(&mut self, node_count_max: u32, out: &mut Vec<u8>) -> bool {
        self.export.take_if(|export| !export.next_slice(&self.store, node_count_max, out));
        self.export.is_some()
    }

    /// Whether a snapshot was begun, and is neither complete nor dropped.
    pub const fn has_snapshot_in_progress(&self) -> bool {
        self.export.is_some()
    }

    /// Drops the snapshot in progress.
    pub fn abandon_snapshot(&mut self) {
        self.export = None;
    }

    /// Decodes a snapshot from [`LockTable::encode_snapshot`] or [`LockTable::begin_snapshot`].
    /// Leases and waits start again at `now`, so none ends early. Accepts untrusted bytes: the
    /// result satisfies every invariant, and takes memory proportional to the size of the input,
    /// plus at most a few MiB.
    ///
    /// # Errors
    /// Returns a [`SnapshotFault`] if the snapshot is invalid.
    pub fn decode_snapshot(
        bytes: &[u8],
        hash_seed: [u8; 16],
        now: Instant,
    ) -> Result<Self, SnapshotFault> {
        Self::decode_stored(bytes, Stored::Untimed, hash_seed, now, None)
    }

    /// Like [`LockTable::decode_snapshot`], but also supports timed snapshots. `memory_left`
    /// returns how many more bytes may be allocated while decoding. The returned table has no
    /// memory limit, so it can be used as a replica.
    ///
    /// # Errors
    /// Returns a [`SnapshotFault`] if the snapshot is invalid or needs more memory.
    pub fn decode_stored(
        bytes: &[u8],
        form: Stored,
        hash_seed: [u8; 16],
        now: Instant,
        memory_left: Option<&dyn Fn() -> usize>,
    ) -> Result<Self, SnapshotFault> {
        restore::decode(bytes, form, hash_seed, now, memory_left)
    }
}
