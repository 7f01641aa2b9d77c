//! Encoding the state as a snapshot.
//!
//! All integers are unsigned and big-endian. The header has 44 bytes: format u32 · key limit u32 ·
//! limit of waiters per key u32 · newest token u64 · newest arrival u64 · history u64 · grant
//! count u32 · waiter count u32. One record follows for each grant and waiter: token or arrival u64
//! · session u64 · request id u64 · wait u8 (0 for a grant) · lease u8 · key count u8 · key count ×
//! (size u8 · key). In the canonical form, grants come first, ordered by token, then waiters,
//! ordered by arrival. Deadlines, hashes and memory locations are local to a process and not part
//! of it.
//!
//! The format is 1 if the since of every waiter is 0 and no grant is a long hold, so programs that
//! know neither can read every state that they can share. Otherwise it is 2. There each waiter's
//! record ends with its since u64. A long hold's has 128 added to its key count, and ends with the
//! count of its renewals u16.

use alloc::collections::BinaryHeap;
use alloc::collections::binary_heap::PeekMut;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::command::{Owner, SessionId};
use crate::limits::SET_KEY_COUNT_MAX;
use crate::snapshot::Format;
use crate::snapshot::export::Export;
use crate::store::node::{NIL, State, TIMER};
use crate::table::{LockTable, Request};
use crate::time::Instant;

pub(crate) const HEADER_SIZE_BYTES: usize = 44;
/// What a record has before its keys.
pub(crate) const RECORD_HEAD_SIZE_BYTES: usize = 27;
/// A record with one key of one byte.
pub(crate) const RECORD_SIZE_BYTES_MIN: usize = RECORD_HEAD_SIZE_BYTES + 2;
/// Marks the key count of a long hold.
const LONG_HOLD_BIT: u8 = 0x80;
/// The digest is computed over chunks of about this size.
const DIGEST_CHUNK_SIZE_BYTES: usize = 64 * 1024;

impl LockTable {
    pub(crate) fn format(&self) -> Format {
        if self.dated_count > 0 || self.holds.count() > 0 {
            Format::Extended
        } else {
            Format::Plain
        }
    }

    /// Appends the canonical encoding of the state. Equal states have equal encodings.
    pub fn encode_snapshot(&self, out: &mut Vec<u8>) {
        self.encode_header(out);
        self.visit_in_order(|index| self.encode_record(index, self.format(), out));
    }

    /// Returns the BLAKE3 hash of the canonical encoding. Takes time linear in the number of
    /// requests; [`LockTable::history`] is for frequent comparison.
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        let mut chunk = Vec::with_capacity(DIGEST_CHUNK_SIZE_BYTES * 2);
        self.encode_header(&mut chunk);
        self.visit_in_order(|index| {
            self.encode_record(index, self.format(), &mut chunk);
            if chunk.len() >= DIGEST_CHUNK_SIZE_BYTES {
                hasher.update(&chunk);
                chunk.clear();
            }
        });
        hasher.update(&chunk);
        hasher.finalize().into()
    }

    pub(crate) fn encode_header(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&(self.format() as u32).to_be_bytes());
        out.extend_from_slice(&self.limits.key_count_max.to_be_bytes());
        out.extend_from_slice(&self.limits.waiters_per_key_max.to_be_bytes());
        out.extend_from_slice(&self.token_last.to_be_bytes());
        out.extend_from_slice(&self.arrival_last.to_be_bytes());
        out.extend_from_slice(&self.history.get().to_be_bytes());
        out.extend_from_slice(&self.holding_count.to_be_bytes());
        out.extend_from_slice(&(self.waiters.count() as u32).to_be_bytes());
    }

    pub(crate) fn encode_record(&self, index: u32, format: Format, out: &mut Vec<u8>) {
        let node = self.nodes.get(index);
        // The wait of a request that has been granted is no longer part of the state.
        let wait_seconds = if node.state == State::Holding { 0 } else { node.wait_seconds };
        out.extend_from_slice(&node.number.to_be_bytes());
        out.extend_from_slice(&node.owner.session.get().to_be_bytes());
        out.extend_from_slice(&node.owner.request_id.to_be_bytes());
        let mark = if node.is_long_hold() { LONG_HOLD_BIT } else { 0 };
        out.extend_from_slice(&[wait_seconds, node.lease_seconds, node.key_count | mark]);
        let mut link = self.nodes.first_link(index);
        while link != NIL {
            let key = self.keys.bytes(self.nodes.get(link).key);
            out.push(key.len() as u8);
            out.extend_from_slice(key);
            link = self.nodes.next_link(link);
        }
        if format == Format::Extended && wait_seconds > 0 {
            out.extend_from_slice(&self.since_of(index).to_be_bytes());
        }
        if let Some(hold) = self.hold(index) {
            out.extend_from_slice(&hold.renewal_count().to_be_bytes());
        }
    }

    /// Appends a record, and the nanoseconds that it has left at `now`, if that is given. For a
    /// long hold, those since its grant follow.
    pub(crate) fn encode_timed_record(
        &self,
        index: u32,
        format: Format,
        now: Option<Instant>,
        out: &mut Vec<u8>,
    ) {
        self.encode_record(index, format, out);
        if let Some(now) = now {
            let left = now.until(self.nodes.get(index).deadline).as_nanos() as u64;
            out.extend_from_slice(&left.to_be_bytes());
            if let Some(hold) = self.hold(index) {
                out.extend_from_slice(&hold.held_nanoseconds(now).to_be_bytes());
            }
        }
    }

    /// Visits grants by token, then waiters by arrival. Every timer ring but those of long holds is
    /// already sorted that way, so merging the rings is enough.
    pub(crate) fn visit_in_order(&self, mut visit: impl FnMut(u32)) {
        let grants = (0..=u8::MAX).map(|lease| self.timers.first_holding(lease));
        let token_of = |grant: u32| self.nodes.get(grant).number;
        let mut holds = self.holds_by_token(usize::MAX).into_iter().peekable();
        self.merge(grants, &mut |grant| {
            while let Some(hold) = holds.next_if(|hold| token_of(*hold) < token_of(grant)) {
                visit(hold);
            }
            visit(grant);
        });
        holds.for_each(&mut visit);
        let waiters = (0..=u8::MAX).map(|wait| self.timers.first_waiting(wait));
        self.merge(waiters, &mut visit);
    }

    /// Returns at most `count_max` long holds, sorted by token.
    pub(crate) fn holds_by_token(&self, count_max: usize) -> Vec<u32> {
        let mut holds = Vec::with_capacity(self.holds.count().min(count_max));
        holds.extend(self.timers.holds(&self.nodes).take(count_max));
        holds.sort_unstable_by_key(|hold| self.nodes.get(*hold).number);
        holds
    }

    fn merge(&self, rings: impl Iterator<Item = u32>, visit: &mut impl FnMut(u32)) {
        let mut heads: BinaryHeap<Reverse<(u64, u32, u32)>> = rings
            .filter(|first| *first != NIL)
            .map(|first| Reverse((self.nodes.get(first).number, first, first)))
            .collect();
        while let Some(mut head) = heads.peek_mut() {
            let Reverse((_, index, first)) = *head;
            visit(index);
            let next = self.nodes.next::<TIMER>(first, index);
            if next == NIL {
                PeekMut::pop(head);
            } else {
                *head = Reverse((self.nodes.get(next).number, next, first));
            }
        }
    }
}

impl LockTable {
    /// Starts a snapshot of the current state, to be taken in slices. Drops one in progress.
    pub fn begin_snapshot(&mut self) {
        self.begin_export(None);
    }

    /// The same with the time that each lease and wait has left at `now`. The slices are input for
    /// [`LockTable::decode_stored`], in the form [`crate::Stored::Timed`].
    pub fn begin_timed_snapshot(&mut self, now: Instant) {
        self.begin_export(Some(now.max(self.clock)));
    }

    fn begin_export(&mut self, timed_at: Option<Instant>) {
        let mut pending = Vec::new();
        self.encode_header(&mut pending);
        self.export = Some(Export {
            visited: 0,
            end: self.nodes.slot_count(),
            token_last: self.token_last,
            arrival_last: self.arrival_last,
            missing_count: self.grant_count() + self.waiter_count(),
            format: self.format(),
            timed_at,
            pending,
            renewed: Vec::new(),
        });
    }

    /// Appends the next slice: records encoded early, and those of the next `node_count_max` nodes.
    /// Returns whether more slices follow. All slices together are input for
    /// [`LockTable::decode_snapshot`].
    pub fn continue_snapshot(&mut self, node_count_max: u32, out: &mut Vec<u8>) -> bool {
        let Some(mut export) = self.export.take() else {
            return false;
        };
        out.append(&mut export.pending);
        let end = export.visited.saturating_add(node_count_max).min(export.end);
        for index in export.visited..end {
            if export.needs_record(index, self.nodes.get(index)) {
                export.missing_count -= 1;
                self.encode_timed_record(index, export.format, export.timed_at, out);
            }
        }
        export.visited = end;
        let has_more = end < export.end;
        assert!(has_more || export.missing_count == 0, "a snapshot has what its header says");
        if has_more {
            self.export = Some(export);
        }
        has_more
    }

    /// Whether a snapshot was begun, and is neither complete nor dropped.
    pub const fn has_snapshot_in_progress(&self) -> bool {
        self.export.is_some()
    }

    /// Drops the snapshot in progress.
    pub fn abandon_snapshot(&mut self) {
        self.export = None;
    }

    /// Must be called before a waiter or a grant ends or changes state.
    #[inline]
    pub(crate) fn export_before_change(&mut self, index: u32) {
        if self.export.is_some() {
            self.encode_early(index);
        }
    }

    /// Must be called before a grant is renewed.
    pub(crate) fn export_before_renewal(&mut self, grant: u32) {
        if self.encode_early(grant)
            && let Some(export) = &mut self.export
        {
            export.mark_renewed(grant);
        }
    }

    /// Returns whether the snapshot still needed the record.
    #[cold]
    fn encode_early(&mut self, index: u32) -> bool {
        let Some(mut export) = self.export.take() else {
            return false;
        };
        let is_needed = export.needs_record(index, self.nodes.get(index));
        if is_needed {
            export.missing_count -= 1;
            self.encode_timed_record(index, export.format, export.timed_at, &mut export.pending);
        }
        self.export = Some(export);
        is_needed
    }
}

/// What follows a record in the timed form, in nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct Times {
    pub(crate) left: u64,
    /// Only for a long hold: since its grant.
    pub(crate) held: u64,
}

/// An encoded grant or waiter.
pub(crate) struct Record<'a> {
    pub(crate) number: u64,
    pub(crate) request: Request,
    /// `None` unless it is a long hold.
    pub(crate) renewal_count: Option<u16>,
    key_count: usize,
    keys: [&'a [u8]; SET_KEY_COUNT_MAX],
}

impl<'a> Record<'a> {
    pub(crate) fn keys(&self) -> &[&'a [u8]] {
        &self.keys[..self.key_count]
    }

    /// Reads a record without validating its values. Returns `None` if the input is too short or
    /// the record has too many keys.
    #[inline]
    pub(crate) fn read(reader: &mut Reader<'a>, format: Format) -> Option<Self> {
        let number = reader.u64()?;
        let session = SessionId::from_u64(reader.u64()?);
        let owner = Owner { session, request_id: reader.u64()? };
        let [wait_seconds, lease_seconds, key_count] = *reader.array()?;
        let mut keys: [&[u8]; SET_KEY_COUNT_MAX] = [&[]; SET_KEY_COUNT_MAX];
        let is_long_hold =
            format == Format::Extended && wait_seconds == 0 && key_count & LONG_HOLD_BIT != 0;
        let key_count = usize::from(key_count - if is_long_hold { LONG_HOLD_BIT } else { 0 });
        for key in keys.get_mut(..key_count)? {
            let [size] = *reader.array()?;
            *key = reader.take(usize::from(size))?;
        }
        let has_since = format == Format::Extended && wait_seconds > 0;
        let since = if has_since { reader.u64()? } else { 0 };
        let request = Request { owner, wait_seconds, lease_seconds, since };
        let renewal_count = if is_long_hold { Some(reader.u16()?) } else { None };
        Some(Self { number, request, renewal_count, key_count, keys })
    }

    /// Returns the first key of the record with which `bytes` begin.
    pub(crate) fn first_key(bytes: &'a [u8]) -> Option<&'a [u8]> {
        let (size, rest) = bytes.get(RECORD_HEAD_SIZE_BYTES..)?.split_first()?;
        rest.get(..usize::from(*size))
    }

    /// The owner of the record that begins with these bytes.
    pub(crate) fn owner(bytes: &[u8]) -> Option<Owner> {
        let mut reader = Reader::new(bytes.get(size_of::<u64>()..)?);
        Some(Owner { session: SessionId::from_u64(reader.u64()?), request_id: reader.u64()? })
    }

    /// Reads the times after this record.
    pub(crate) fn read_times(&self, reader: &mut Reader<'_>) -> Option<Times> {
        let left = reader.u64()?;
        Some(Times { left, held: if self.renewal_count.is_some() { reader.u64()? } else { 0 } })
    }
}

/// Reads from the front of a byte slice.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) const fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    pub(crate) const fn rest(&self) -> &'a [u8] {
        self.rest
    }

    pub(crate) const fn remaining(&self) -> usize {
        self.rest.len()
    }

    pub(crate) fn take(&mut self, size: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(size)?;
        self.rest = rest;
        Some(taken)
    }

    pub(crate) fn array<const SIZE: usize>(&mut self) -> Option<&'a [u8; SIZE]> {
        let (taken, rest) = self.rest.split_first_chunk()?;
        self.rest = rest;
        Some(taken)
    }

    fn u16(&mut self) -> Option<u16> {
        self.array().copied().map(u16::from_be_bytes)
    }

    pub(crate) fn u32(&mut self) -> Option<u32> {
        self.array().copied().map(u32::from_be_bytes)
    }

    pub(crate) fn u64(&mut self) -> Option<u64> {
        self.array().copied().map(u64::from_be_bytes)
    }
}
