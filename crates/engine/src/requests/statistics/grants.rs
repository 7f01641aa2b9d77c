//! Collects the grants of chosen keys and their ends, until the server logs them.

use crate::limits::GRANT_LOG_RECORD_COUNT_MAX;
use crate::requests::access::rights::Rights;
use crate::requests::sessions::clients::ClientInfo;
use crate::requests::sessions::holders::Holders;
use std::collections::VecDeque;
use ticketing_lock_core::GrantChange;
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;

/// The grant of one key, or its end.
#[derive(Debug)]
pub struct GrantRecord {
    /// Counts this process's records from 1. It jumps wherever records are missing.
    pub number: u64,
    /// The fencing token.
    pub token: u64,
    /// Whether the grant has begun, or how it has ended.
    pub change: GrantChange,
    /// The client that got the grant. Empty for an end.
    pub client: ClientInfo,
    /// Whether an earlier leader or process made the change, possibly long ago.
    pub is_late: bool,
    key: [u8; KEY_SIZE_BYTES_MAX],
    key_size_bytes: usize,
}

impl GrantRecord {
    /// The key. A set has one record for each of its keys that is logged.
    pub fn key(&self) -> &[u8] {
        &self.key[..self.key_size_bytes]
    }
}

/// The records that the server has yet to log, in memory that is allocated once.
#[derive(Debug)]
pub(crate) struct GrantLog {
    /// Allows exactly the keys that are logged.
    keys: Rights,
    pending: VecDeque<GrantRecord>,
    /// How many records at the start of `pending` have had their client looked up.
    identified_count: usize,
    number_last: u64,
    /// The value of [`GrantRecord::is_late`] for the next records.
    is_late: bool,
    /// How many records didn't fit into `pending` since the last call of [`Self::take`].
    dropped_count: u64,
}

impl GrantLog {
    /// Logs the keys that begin with one of `prefixes`. An empty prefix matches every key.
    pub(crate) fn new<'a>(prefixes: impl IntoIterator<Item = &'a str>) -> Self {
        Self {
            keys: Rights::new("", prefixes, None),
            pending: VecDeque::with_capacity(GRANT_LOG_RECORD_COUNT_MAX),
            identified_count: 0,
            number_last: 0,
            is_late: false,
            dropped_count: 0,
        }
    }

    /// Records a change for each of a grant's keys that is logged. The keys are looked up in here,
    /// so that the code for it stays out of the lock table's hot paths.
    #[cold]
    #[inline(never)]
    pub(crate) fn record<'k, K>(
        &mut self,
        token: u64,
        change: GrantChange,
        keys: impl FnOnce() -> K,
    ) where
        K: IntoIterator<Item = &'k [u8]>,
    {
        for key in keys() {
            if self.keys.allows(key) {
                self.push(key, token, change);
            }
        }
    }

    fn push(&mut self, key: &[u8], token: u64, change: GrantChange) {
        self.number_last += 1;
        if self.pending.len() == GRANT_LOG_RECORD_COUNT_MAX {
            self.dropped_count += 1;
            return;
        }

        let mut record = GrantRecord {
            number: self.number_last,
            token,
            change,
            client: ClientInfo::default(),
            is_late: self.is_late,
            key: [0; KEY_SIZE_BYTES_MAX],
            key_size_bytes: key.len(),
        };
        record.key[..key.len()].copy_from_slice(key);
        self.pending.push_back(record);
    }

    pub(crate) const fn set_late(&mut self, is_late: bool) {
        self.is_late = is_late;
    }

    /// Skips a number, because the lock table was replaced and its changes are unknown.
    pub(crate) const fn mark_gap(&mut self) {
        self.number_last += 1;
    }

    /// Looks up the clients of the grants that were recorded since the last call.
    pub(crate) fn identify(&mut self, holders: Holders<'_>) {
        for record in self.pending.range_mut(self.identified_count..) {
            if let GrantChange::Granted(session) = record.change {
                record.client = holders.of_session(session);
            }
        }
        self.identified_count = self.pending.len();
    }

    /// Moves at most `count_max` identified records to `out`, oldest first. Returns how many
    /// records were dropped since the last call.
    pub(crate) fn take(&mut self, count_max: usize, out: &mut Vec<GrantRecord>) -> u64 {
        let count = self.identified_count.min(count_max);
        out.extend(self.pending.drain(..count));
        self.identified_count -= count;
        std::mem::take(&mut self.dropped_count)
    }
}
