//! Decodes the header and records of a snapshot from untrusted bytes.

use alloc::vec::Vec;
use core::fmt;

use super::{Format, Header, LONG_HOLD_BIT, RECORD_HEAD_SIZE_BYTES, RECORD_SIZE_BYTES_MIN, Stored};
use crate::command::{Owner, Request, SessionId, TableLimits};
use crate::limits::SET_KEY_COUNT_MAX;

/// Why a snapshot can't be used. Every error except `Memory` and `Version` means that the data is
/// invalid. A replica should then fetch it again, from another replica if the error repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SnapshotFault {
    /// Two grants hold the same key.
    HeldTwice,
    /// A value is out of range, out of order or inconsistent with the header, such as a token that
    /// exceeds the header's newest token.
    OutOfRange,
    /// Two grants have the same token, or two waiters have the same arrival number.
    Duplicate,
    /// The table needs more memory than it may allocate.
    Memory,
    /// The input is truncated or can't be parsed, or its records don't match the header's counts.
    Size,
    /// The snapshot has a format that this version cannot read.
    Version {
        /// The snapshot's format version.
        found: u32,
    },
    /// A waiter is first in line for keys that are all free, so it should have been granted.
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
            Self::Memory => f.write_str(
                "lock snapshot: not enough memory to load it; raise the process's memory limit",
            ),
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

/// A record's offset from the end of the header, and its sort key: the token or arrival number.
pub(crate) struct RecordAt {
    number: u64,
    pub(crate) offset: usize,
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

    /// Scans all records, and returns the positions of the grants sorted by token and of the
    /// waiters sorted by arrival. Fails if the two lists would take more than `size_bytes_max`.
    pub(crate) fn sort_records(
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

/// The durations that follow each record in a timed snapshot, in nanoseconds.
#[derive(Clone, Copy)]
pub(crate) struct Times {
    pub(crate) left: u64,
    /// The time since the grant for a long hold, and otherwise 0.
    pub(crate) held: u64,
}

/// A grant or waiter as read from a snapshot.
pub(crate) struct Record<'a> {
    pub(crate) number: u64,
    pub(crate) request: Request,
    /// `None` unless the record is a long hold.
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

    /// Returns the first key of the record at the start of `bytes`.
    pub(crate) fn first_key(bytes: &'a [u8]) -> Option<&'a [u8]> {
        let (size, rest) = bytes.get(RECORD_HEAD_SIZE_BYTES..)?.split_first()?;
        rest.get(..usize::from(*size))
    }

    /// Returns the owner of the record at the start of `bytes`.
    pub(crate) fn owner(bytes: &[u8]) -> Option<Owner> {
        let mut reader = Reader::new(bytes.get(size_of::<u64>()..)?);
        Some(Owner { session: SessionId::from_u64(reader.u64()?), request_id: reader.u64()? })
    }

    /// Reads the durations that follow this record in a timed snapshot.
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
