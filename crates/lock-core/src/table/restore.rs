//! Rebuilds a table from the records of a snapshot. Records go through the same code as new
//! requests, so that no input can break an invariant.

use super::LockTable;
use super::acquire::{AdmitError, Admitted};
use super::history::History;
use crate::command::{Event, RefusedReason, TableLimits};
use crate::snapshot::decode::{Reader, Record, RecordAt, SnapshotFault, Times};
use crate::snapshot::{Format, HEADER_SIZE_BYTES, Header, RECORD_SIZE_BYTES_MIN, Stored};
use crate::store::holds::Hold;
use crate::store::keys::WARMED_KEY_COUNT;
use crate::store::node::State;
use crate::time::Instant;

/// Number of records to restore between measurements of the available memory.
const RECORDS_PER_MEASUREMENT: usize = 1_024;

/// Discards an event. The events of restored requests were emitted before the snapshot was taken.
fn ignore(_: Event) {}

/// Decodes a snapshot whose records may be in any order.
pub(super) fn decode(
    bytes: &[u8],
    form: Stored,
    hash_seed: [u8; 16],
    now: Instant,
    memory_left: Option<&dyn Fn() -> usize>,
) -> Result<LockTable, SnapshotFault> {
    let mut reader = Reader::new(bytes);
    let header = Header::read(&mut reader)?;
    let sort_size_max = memory_left.map_or(usize::MAX, |left| left());
    let (grants, waiters) = header.sort_records(reader, form, sort_size_max)?;

    let mut restoration = Restoration::new(header, hash_seed, now);
    restoration.presize(bytes.len(), memory_left.map_or(usize::MAX, |left| left()));
    let record_at = |at: &RecordAt| &bytes[HEADER_SIZE_BYTES + at.offset..];
    for (count, at) in grants.iter().chain(&waiters).enumerate() {
        if let Some(next) = grants.get(count..)
            && count % WARMED_KEY_COUNT == 0
        {
            restoration.warm(next.iter().map(record_at));
        }
        if let Some(left) = memory_left
            && count % RECORDS_PER_MEASUREMENT == 0
        {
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

    let mut table = restoration.finish()?;
    table.budget.set_memory_left(None);
    Ok(table)
}

/// A table that is being restored. It expects all grants in token order, followed by all waiters in
/// arrival order.
#[derive(Debug)]
pub(super) struct Restoration {
    table: LockTable,
    header: Header,
}

impl Restoration {
    pub(super) fn new(header: Header, hash_seed: [u8; 16], now: Instant) -> Self {
        // Restore without limits, because they may have been lowered after the requests arrived.
        let unlimited = TableLimits { key_count_max: u32::MAX, waiters_per_key_max: u32::MAX };
        let mut table = LockTable::new(hash_seed, unlimited);
        table.advance_clock(now);
        Self { table, header }
    }

    /// Allocates hash buckets for the records in advance, if memory allows. The header's counts are
    /// untrusted, so they are capped at the number of records that could fit into the input.
    pub(super) fn presize(&mut self, input_size_bytes: usize, bytes_left: usize) {
        let count_max = input_size_bytes / RECORD_SIZE_BYTES_MIN;
        let Header { grant_count, waiter_count, .. } = self.header;
        let request_count = (grant_count + waiter_count).min(count_max);
        self.table.store.presize(grant_count.min(count_max), request_count, bytes_left);
    }

    pub(super) fn set_memory_left(&mut self, bytes: usize) {
        self.table.set_memory_left(bytes);
    }

    /// Reads a record, using the format version from the snapshot's header.
    pub(super) fn read<'a>(&self, reader: &mut Reader<'a>) -> Option<Record<'a>> {
        Record::read(reader, self.header.format)
    }

    /// Calls [`Self::warm`] for the consecutive timed records at the start of `reader`.
    pub(super) fn warm_timed(&mut self, mut reader: Reader<'_>) {
        let format = self.header.format;
        self.warm(core::iter::from_fn(|| {
            let bytes = reader.rest();
            Record::read(&mut reader, format)?.read_times(&mut reader).map(|_| bytes)
        }));
    }

    /// Prefetches the hash buckets for the owner and first key of up to [`WARMED_KEY_COUNT`]
    /// records. Each item of `records` is a slice that starts with one encoded record.
    pub(super) fn warm<'a>(&mut self, records: impl Iterator<Item = &'a [u8]>) {
        let mut batch: [&[u8]; WARMED_KEY_COUNT] = [&[]; _];
        batch.iter_mut().zip(records).for_each(|(place, record)| *place = record);
        let keys = batch.iter().copied().map_while(Record::first_key);
        self.table.store.warm(keys, batch.iter().copied().map_while(Record::owner));
    }

    /// Adds the record's request to the table, starts its lease or wait, and returns its node
    /// index. A waiter isn't granted even if it is first in all its queues, because a later record
    /// may belong ahead of it.
    pub(super) fn restore(&mut self, record: &Record<'_>) -> Result<u32, SnapshotFault> {
        let Self { table, header } = self;
        let restored_count = table.grant_count() + table.waiter_count();
        table.budget.expect_at_most(header.grant_count + header.waiter_count - restored_count);

        // All grants come before the first waiter.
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
                table.store.begin_hold(
                    index,
                    Hold::new(renewal_count, 0, table.clock),
                    table.clock,
                );
            }
            return Ok(index);
        }

        if record.request.wait_seconds == 0 || table.waiter_count() == header.waiter_count {
            return Err(SnapshotFault::Size);
        }
        check_order(record.number, table.arrival_last, header.arrival_last)?;

        // `admit` refuses requests once tokens have run out, but existing waiters must still be
        // restored. `finish` sets the real value.
        table.token_last = 0;
        let Admitted { index, .. } = admit(table, record)?;
        table.arrival_last = record.number - 1;
        table.enqueue(index, record.request.since, &mut ignore);
        Ok(index)
    }

    /// Applies the saved times to `index`, which must be the most recently restored request.
    pub(super) fn set_times(&mut self, index: u32, times: Times) -> Result<(), SnapshotFault> {
        let is_possible =
            self.table.store.set_times(index, times.left, times.held, self.table.clock);
        if is_possible { Ok(()) } else { Err(SnapshotFault::OutOfRange) }
    }

    pub(super) fn finish(self) -> Result<LockTable, SnapshotFault> {
        let Self { mut table, header } = self;
        let counts = (table.grant_count(), table.waiter_count());
        if counts != (header.grant_count, header.waiter_count) {
            return Err(SnapshotFault::Size);
        }
        if Format::of(&table.store) != header.format {
            return Err(SnapshotFault::OutOfRange);
        }

        table.store.sort_holds();
        table.token_last = header.token_last;
        table.arrival_last = header.arrival_last;
        table.history = History::from_u64(header.history);
        table.limits = header.limits;
        table.budget.expect_at_most(usize::MAX);

        let is_grantable = |index: u32| {
            table.store.nodes().get(index).state == State::Waiting && table.is_grantable(index)
        };
        if (0..table.store.nodes().slot_count()).any(is_grantable) {
            return Err(SnapshotFault::GrantableWaiter);
        }
        Ok(table)
    }
}

/// Checks that a token or arrival number is greater than the previous one (`before`), and doesn't
/// exceed the newest one according to the header (`last`).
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
        AdmitError::WouldWait => SnapshotFault::HeldTwice,
    })
}
