//! Finds the keys whose waiters time out or whose queues refuse acquires, for the server's log.
//!
//! A key is recorded as soon as an acquire fails, because after a burst its queue may be empty
//! again by the time anybody looks.

use crate::limits::{
    BUSY_KEY_COUNT_MAX, BUSY_KEY_LOG_COUNT_MAX, BUSY_KEY_PERIOD, BUSY_KEY_TIMEOUT_COUNT_MIN,
};
use crate::requests::sessions::clients::ClientInfo;
use crate::requests::sessions::holders::Holders;
use std::cmp::Reverse;
use ticketing_lock_core::{Contention, Holder, Instant};
use ticketing_wire_codec::limits::{KEY_SIZE_BYTES_MAX, WAIT_SECONDS_MAX};

/// Whether this is a round of a long wait, whose requests routinely time out and are resent. The
/// protocol doesn't mark those requests, but they ask for the maximum wait.
pub(super) fn is_long_wait(contention: Contention) -> bool {
    contention.wait_seconds == Some(WAIT_SECONDS_MAX)
}

/// The failed acquires of one key in one period.
#[derive(Debug)]
pub struct BusyKey {
    /// Acquires that timed out while waiting, except those that asked for the maximum wait.
    pub timeout_count: u64,
    /// Acquires that found the queue full.
    pub refusal_count: u64,
    /// The longest queue seen when an acquire failed.
    pub waiter_count: u32,
    /// The grant that held the key when its queue was longest.
    pub holder: Option<Holder>,
    /// The client that owns the grant in `holder`.
    pub client: Option<ClientInfo>,
    key: [u8; KEY_SIZE_BYTES_MAX],
    key_size_bytes: usize,
}

impl BusyKey {
    fn new(key: &[u8], first: Contention) -> Self {
        let mut busy = Self {
            timeout_count: 0,
            refusal_count: 0,
            waiter_count: first.waiter_count,
            holder: first.holder,
            client: None,
            key: [0; KEY_SIZE_BYTES_MAX],
            key_size_bytes: key.len(),
        };
        busy.key[..key.len()].copy_from_slice(key);
        busy.add(first);
        busy
    }

    /// The key.
    pub fn key(&self) -> &[u8] {
        &self.key[..self.key_size_bytes]
    }

    fn add(&mut self, Contention { wait_seconds, waiter_count, holder }: Contention) {
        match wait_seconds {
            Some(_) => self.timeout_count += 1,
            None => self.refusal_count += 1,
        }
        if waiter_count > self.waiter_count {
            self.waiter_count = waiter_count;
            self.holder = holder;
            self.client = None;
        }
    }

    /// Ranks the key by how busy it is. The queue length is included so that a crowded key outranks
    /// ordinary keys from its first failure.
    fn weight(&self) -> u64 {
        self.timeout_count + self.refusal_count + u64::from(self.waiter_count)
    }
}

/// Counts the failures of the busiest keys, in memory that is allocated once.
#[derive(Debug)]
pub(crate) struct BusyKeys {
    keys: Vec<BusyKey>,
    /// The end of the current counting period. A period only starts after a failure, so that a
    /// short burst on a quiet server isn't split across two periods.
    period_end: Option<Instant>,
}

impl Default for BusyKeys {
    fn default() -> Self {
        Self { keys: Vec::with_capacity(BUSY_KEY_COUNT_MAX), period_end: None }
    }
}

impl BusyKeys {
    #[inline(never)]
    pub(crate) fn record(&mut self, key: &[u8], contention: Contention) {
        if is_long_wait(contention) {
            return;
        }
        if let Some(known) = self.keys.iter_mut().find(|known| known.key() == key) {
            return known.add(contention);
        }
        let new = BusyKey::new(key, contention);
        if self.keys.len() < BUSY_KEY_COUNT_MAX {
            self.keys.push(new);
        } else if let Some(lightest) = self.keys.iter_mut().min_by_key(|known| known.weight())
            && lightest.weight() <= new.weight()
        {
            *lightest = new;
        }
    }

    /// Looks up the clients of new holders.
    pub(crate) fn identify(&mut self, holders: Holders<'_>) {
        for busy in self.keys.iter_mut().filter(|busy| busy.client.is_none()) {
            busy.client =
                busy.holder.map(|grant| holders.of_grant(grant.owner.session, grant.is_long_hold));
        }
    }

    /// At the end of a period, takes the keys that have to be logged, the busiest first.
    pub(crate) fn take(&mut self, now: Instant) -> Vec<BusyKey> {
        if self.keys.is_empty() || now < *self.period_end.get_or_insert(now.after(BUSY_KEY_PERIOD))
        {
            return Vec::new();
        }
        self.period_end = None;
        self.keys.retain(|busy| {
            busy.refusal_count > 0 || busy.timeout_count >= BUSY_KEY_TIMEOUT_COUNT_MIN
        });
        self.keys.sort_unstable_by_key(|busy| Reverse(busy.weight()));
        self.keys.drain(..).take(BUSY_KEY_LOG_COUNT_MAX).collect()
    }
}
