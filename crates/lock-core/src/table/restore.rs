//! Decoding a snapshot into a table.

use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::command::{Event, RefusedReason, TableLimits};
use crate::snapshot::Format;
use crate::snapshot::encode::{HEADER_SIZE_BYTES, RECORD_SIZE_BYTES_MIN, Reader, Record, Times};
use crate::store::holds::Hold;
use crate::store::keys::WARMED_KEY_COUNT;
use crate::store::node::State;
use crate::table::history::History;
use crate::table::{AdmitError, Admitted, LockTable};
use crate::time::Instant;

/// The memory that is left is asked for again after so many records.
const RECORDS_PER_MEASUREMENT: usize = 1_024;

/// Why a snapshot cannot be used. For every fault but `Memory` and `Version` the remedy is to fetch
/// it again, from another replica if the fault repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SnapshotFault {
    /// Two grants hold the same key.
    HeldTwice,
    /// A value is out of range. Tokens and arrivals must not exceed the newest ones in the header.
    OutOfRange,
    /// Two grants have the same token, or two waiters the same arrival.
    Duplicate,
    /// The table needs more memory than it may allocate.
    Memory,
    /// The size does not match the number of grants and waiters.
    Size,
    /// The snapshot has a format that this version cannot read.
    Version {
        /// The snapshot's format version.
        found: u32,
    },
    /// A waiter should have been granted.
    GrantableWaiter,
}

impl fmt::Display for SnapshotFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HeldTwice => {
                f.write_str("lock snapshot: two grants hold the same key; fetch it again")
            }
            Self::OutOfRange => {
                f.write_str("lock snapshot: a value is out of range; fetch it again")
            }
            Self::Duplicate => {
                f.write_str("lock snapshot: a token or an arrival occurs twice; fetch it again")
            }
            Self::Memory => {
                f.write_str("lock snapshot: it needs more memory; raise the limit of the process")
            }
            Self::Size => {
                f.write_str("lock snapshot: its size does not match its counts; fetch it again")
            }
            Self::Version { found } => write!(
                f,
                "lock snapshot: format {found}, but this program reads formats 1 and 2; \
                 run the same version on all nodes"
            ),
            Self::GrantableWaiter => {
                f.write_str("lock snapshot: a waiter should have been granted; fetch it again")
            }
        }
    }
}

impl core::error::Error for SnapshotFault {}

/// The forms in which a table is stored. The records may be in any order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stored {
    /// Each record is followed by the time that it has left, as [`LockTable::save`] and
    /// [`LockTable::begin_timed_snapshot`] write it.
    Timed,
    /// Leases and waits start again.
    Untimed,
}

/// Where a record begins after the header, and the token or arrival that orders it.
struct RecordAt {
    number: u64,
    offset: usize,
}

/// Restored requests were answered before the snapshot was taken.
fn ignore(_: Event) {}

impl LockTable {
    /// Decodes the output of [`LockTable::encode_snapshot`] or [`LockTable::continue_snapshot`].
    /// Leases and waits start again at `now`, so none ends early. Accepts untrusted bytes: the
    /// result satisfies every invariant, and the memory it takes is bounded by the size of the
    /// input.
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

    /// The same for a snapshot of either form. `memory_left` tells how much more may be allocated;
    /// the result has no such limit, so it can be a replica.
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
        let mut reader = Reader::new(bytes);
        let header = Header::read(&mut reader)?;
        let sort_size_max = memory_left.map_or(usize::MAX, |left| left());
        let (grants, waiters) = header.sort_records(reader, form, sort_size_max)?;
        let mut restoration = Restoration::new(header, hash_seed, now);
        restoration.expect(bytes.len(), memory_left.map_or(usize::MAX, |left| left()));
        let record_at = |at: &RecordAt| &bytes[HEADER_SIZE_BYTES + at.offset..];
        for (count, at) in grants.iter().chain(&waiters).enumerate() {
            if let Some(next) = grants.get(count..).filter(|_| count % WARMED_KEY_COUNT == 0) {
                restoration.warm(next.iter().map(record_at));
            }
            if let Some(left) = memory_left.filter(|_| count % RECORDS_PER_MEASUREMENT == 0) {
                restoration.set_memory_left(left());
            }
            let mut reader = Reader::new(record_at(at));
            let record = restoration.read(&mut reader).ok_or(SnapshotFault::Size)?;
            let index = restoration.restore(&record)?;
            if form == Stored::Timed {
                let times = record.read_times(&mut reader).ok_or(SnapshotFault::Size)?;
                restoration.set_times(index, times)?;
            }
        }
        Ok(Self { memory_left: None, ..restoration.finish()? })
    }
}

/// A table that gets its grants by token, then its waiters by arrival.
#[derive(Debug)]
pub(crate) struct Restoration {
    table: LockTable,
    header: Header,
}

impl Restoration {
    pub(crate) fn new(header: Header, hash_seed: [u8; 16], now: Instant) -> Self {
        // The limits may have been lowered after these requests arrived.
        let unlimited = TableLimits { key_count_max: u32::MAX, waiters_per_key_max: u32::MAX };
        let mut table = LockTable::new(hash_seed, unlimited);
        table.advance_clock(now);
        Self { table, header }
    }

    /// Makes the buckets for all records at once, which saves sorting them again and again. The
    /// header's counts may be lies, so the size of the input bounds them.
    pub(crate) fn expect(&mut self, input_size_bytes: usize, mut bytes_left: usize) {
        let count_max = input_size_bytes / RECORD_SIZE_BYTES_MIN;
        let Header { grant_count, waiter_count, .. } = self.header;
        self.table.keys.expect(grant_count.min(count_max), &mut bytes_left);
        self.table.owners.expect((grant_count + waiter_count).min(count_max), &mut bytes_left);
    }

    pub(crate) fn set_memory_left(&mut self, bytes: usize) {
        self.table.set_memory_left(bytes);
    }

    /// Reads a record in the format of the header.
    pub(crate) fn read<'a>(&self, reader: &mut Reader<'a>) -> Option<Record<'a>> {
        Record::read(reader, self.header.format)
    }

    /// The same as [`Self::warm`] for timed records that follow each other.
    pub(crate) fn warm_timed(&mut self, mut reader: Reader<'_>) {
        let format = self.header.format;
        self.warm(core::iter::from_fn(|| {
            let bytes = reader.rest();
            Record::read(&mut reader, format)?.read_times(&mut reader).map(|_| bytes)
        }));
    }

    /// Prepares the cache for the next [`WARMED_KEY_COUNT`] records, which begin with these bytes.
    pub(crate) fn warm<'a>(&mut self, records: impl Iterator<Item = &'a [u8]>) {
        // Otherwise they would enter the index much later, when the cache has lost their buckets.
        self.table.index_all_grants();
        let mut batch: [&[u8]; WARMED_KEY_COUNT] = [&[]; _];
        batch.iter_mut().zip(records).for_each(|(place, record)| *place = record);
        let LockTable { keys, owners, nodes, .. } = &self.table;
        keys.warm(batch.into_iter().map_while(Record::first_key));
        owners.warm(nodes, batch.into_iter().map_while(Record::owner));
    }

    /// Adds the next request and returns its index. Its lease or wait starts now. A waiter is not
    /// granted, even if it heads its queues: a later record may belong before it.
    pub(crate) fn restore(&mut self, record: &Record<'_>) -> Result<u32, SnapshotFault> {
        let Self { table, header } = self;
        let restored_count = table.grant_count() + table.waiter_count();
        table.expected_count = header.grant_count + header.waiter_count - restored_count;
        if table.grant_count() < header.grant_count {
            if record.request.wait_seconds > 0 {
                return Err(SnapshotFault::Size);
            }
            check_order(record.number, table.token_last, header.token_last)?;
            let Admitted { index, is_free } = admit(table, record)?;
            if !is_free {
                return Err(SnapshotFault::HeldTwice);
            }
            table.token_last = record.number - 1;
            table.grant(index, &mut ignore);
            if let Some(renewal_count) = record.renewal_count {
                if !table.reserve_long_holds() {
                    return Err(SnapshotFault::Memory);
                }
                table.begin_hold(index, Hold::new(renewal_count, 0, table.clock));
            }
            return Ok(index);
        }
        if record.request.wait_seconds == 0 || table.waiter_count() == header.waiter_count {
            return Err(SnapshotFault::Size);
        }
        check_order(record.number, table.arrival_last, header.arrival_last)?;
        // When the tokens are used up, new requests are refused, but older ones may still wait.
        table.token_last = 0;
        let Admitted { index, .. } = admit(table, record)?;
        table.arrival_last = record.number - 1;
        table.enqueue(index, record.request.since, &mut ignore);
        Ok(index)
    }

    /// Shortens the lease or the wait that was restored last.
    pub(crate) fn set_times(&mut self, index: u32, times: Times) -> Result<(), SnapshotFault> {
        let clock = self.table.clock;
        if let Some(hold) = self.table.hold(index) {
            self.table.holds.set(index, Hold::new(hold.renewal_count(), times.held, clock));
        }
        let deadline = clock.after(Duration::from_nanos(times.left));
        let LockTable { timers, nodes, .. } = &mut self.table;
        let is_possible = timers.shorten_last(nodes, index, deadline);
        if is_possible { Ok(()) } else { Err(SnapshotFault::OutOfRange) }
    }

    pub(crate) fn finish(self) -> Result<LockTable, SnapshotFault> {
        let Self { mut table, header } = self;
        let counts = (table.grant_count(), table.waiter_count());
        if counts != (header.grant_count, header.waiter_count) {
            return Err(SnapshotFault::Size);
        }
        if table.format() != header.format {
            return Err(SnapshotFault::OutOfRange);
        }
        table.timers.sort_holds(&mut table.nodes);
        table.token_last = header.token_last;
        table.arrival_last = header.arrival_last;
        table.history = History::from_u64(header.history);
        table.limits = header.limits;
        table.expected_count = usize::MAX;
        let is_grantable = |index: u32| {
            table.nodes.get(index).state == State::Waiting && table.is_grantable(index)
        };
        if (0..table.nodes.slot_count()).any(is_grantable) {
            return Err(SnapshotFault::GrantableWaiter);
        }
        Ok(table)
    }
}

/// Checks a token or an arrival against the one before and the newest one.
const fn check_order(number: u64, before: u64, last: u64) -> Result<(), SnapshotFault> {
    if number == 0 || number < before || number > last {
        return Err(SnapshotFault::OutOfRange);
    }
    if number == before {
        return Err(SnapshotFault::Duplicate);
    }
    Ok(())
}

/// Adds a request to the queues of its keys.
fn admit(table: &mut LockTable, record: &Record<'_>) -> Result<Admitted, SnapshotFault> {
    table.admit(record.request, record.keys()).map_err(|error| match error {
        AdmitError::Refused(RefusedReason::Memory) => SnapshotFault::Memory,
        AdmitError::Refused(_) => SnapshotFault::OutOfRange,
        AdmitError::Busy => SnapshotFault::HeldTwice,
    })
}

#[derive(Debug)]
pub(crate) struct Header {
    format: Format,
    limits: TableLimits,
    token_last: u64,
    arrival_last: u64,
    history: u64,
    grant_count: usize,
    waiter_count: usize,
}

impl Header {
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, SnapshotFault> {
        let format = match reader.u32().ok_or(SnapshotFault::Size)? {
            1 => Format::Plain,
            2 => Format::Extended,
            found => return Err(SnapshotFault::Version { found }),
        };
        Self::read_fields(format, reader).ok_or(SnapshotFault::Size)
    }

    fn read_fields(format: Format, reader: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            format,
            limits: TableLimits {
                key_count_max: reader.u32()?,
                waiters_per_key_max: reader.u32()?,
            },
            token_last: reader.u64()?,
            arrival_last: reader.u64()?,
            history: reader.u64()?,
            grant_count: reader.u32()? as usize,
            waiter_count: reader.u32()? as usize,
        })
    }

    /// Reads all records, and sorts the grants and the waiters in at most `size_bytes_max`.
    fn sort_records(
        &self,
        mut reader: Reader<'_>,
        form: Stored,
        size_bytes_max: usize,
    ) -> Result<(Vec<RecordAt>, Vec<RecordAt>), SnapshotFault> {
        // Bounds the allocation by the size of the input.
        let count = self.grant_count + self.waiter_count;
        if count > reader.remaining() / RECORD_SIZE_BYTES_MIN {
            return Err(SnapshotFault::Size);
        }
        if count * size_of::<RecordAt>() > size_bytes_max {
            return Err(SnapshotFault::Memory);
        }
        let size_bytes = reader.remaining();
        let mut grants = Vec::with_capacity(self.grant_count);
        let mut waiters = Vec::with_capacity(self.waiter_count);
        for _ in 0..count {
            let offset = size_bytes - reader.remaining();
            let record = Record::read(&mut reader, self.format).ok_or(SnapshotFault::Size)?;
            if form == Stored::Timed {
                record.read_times(&mut reader).ok_or(SnapshotFault::Size)?;
            }
            let at = RecordAt { number: record.number, offset };
            if record.request.wait_seconds == 0 { grants.push(at) } else { waiters.push(at) }
        }
        if reader.remaining() > 0 || grants.len() != self.grant_count {
            return Err(SnapshotFault::Size);
        }
        grants.sort_unstable_by_key(|at| at.number);
        waiters.sort_unstable_by_key(|at| at.number);
        Ok((grants, waiters))
    }
}
