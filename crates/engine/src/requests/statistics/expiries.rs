//! Collects the locks that expired without being released, until the server logs them.

use super::counters::MINIMUM_HOLD_SUFFIX;
use crate::limits::{EXPIRY_LOG_COUNT_MAX, EXPIRY_LOG_PER_SESSION_COUNT_MAX, EXPIRY_LOG_PERIOD};
use crate::requests::sessions::clients::ClientInfo;
use crate::requests::sessions::holders::Holders;
use ticketing_lock_core::{ExpiredGrant, Instant, SessionId};
use ticketing_wire_codec::limits::KEY_SIZE_BYTES_MAX;

/// A lock that has expired.
#[derive(Debug)]
pub struct Expiry {
    /// The grant.
    pub grant: ExpiredGrant,
    /// The client that held the lock.
    pub client: ClientInfo,
    key: [u8; KEY_SIZE_BYTES_MAX],
    key_size_bytes: usize,
}

impl Expiry {
    /// The key, or the first key of a set.
    pub fn key(&self) -> &[u8] {
        &self.key[..self.key_size_bytes]
    }
}

/// The expiries that the server should log.
#[derive(Debug, Default)]
pub struct ExpiryReport {
    /// The expired locks, in order of expiry.
    pub expiries: Vec<Expiry>,
    /// How many expiries the rate limit has suppressed. Reported at the end of a period, and 0
    /// otherwise.
    pub omitted_count: u64,
}

/// Chooses the expiries that are logged, and counts the others.
#[derive(Debug, Default)]
pub(crate) struct Expiries {
    pending: Vec<Expiry>,
    /// How many entries at the start of `pending` have had their client looked up.
    identified_count: usize,
    /// The quota for long holds and locks with waiters. Operators care most about these, so other
    /// expiries must not crowd them out of the log.
    important: Quota,
    others: Quota,
    omitted_count: u64,
    period_end: Instant,
}

/// A rate limit for logging expiries. Stores the session of each expiry logged in this period.
#[derive(Debug, Default)]
struct Quota(Vec<SessionId>);

impl Quota {
    fn take(&mut self, session: SessionId) -> bool {
        let own = self.0.iter().filter(|other| **other == session);
        let is_left =
            self.0.len() < EXPIRY_LOG_COUNT_MAX && own.count() < EXPIRY_LOG_PER_SESSION_COUNT_MAX;
        if is_left {
            self.0.push(session);
        }
        is_left
    }
}

impl Expiries {
    #[inline(never)]
    pub(crate) fn record(&mut self, first_key: &[u8], grant: ExpiredGrant) {
        if first_key.ends_with(MINIMUM_HOLD_SUFFIX) {
            return;
        }
        let is_important = grant.is_long_hold || grant.waiter_count > 0;
        let quota = if is_important { &mut self.important } else { &mut self.others };
        if !quota.take(grant.owner.session) {
            self.omitted_count += 1;
            return;
        }
        let mut key = [0; KEY_SIZE_BYTES_MAX];
        let key_size_bytes = first_key.len();
        key[..key_size_bytes].copy_from_slice(first_key);
        self.pending.push(Expiry { grant, client: ClientInfo::default(), key, key_size_bytes });
    }

    /// Fills in which client held each lock that was recorded as expired since the last call.
    pub(crate) fn identify(&mut self, holders: Holders<'_>) {
        for Expiry { grant, client, .. } in &mut self.pending[self.identified_count..] {
            *client = holders.of_grant(grant.owner.session, grant.is_long_hold);
        }
        self.identified_count = self.pending.len();
    }

    /// Takes the expiries that are ready to be logged, and resets the quotas if their period is
    /// over.
    pub(crate) fn take(&mut self, now: Instant) -> ExpiryReport {
        let expiries = self.pending.drain(..std::mem::take(&mut self.identified_count)).collect();
        if now < self.period_end {
            return ExpiryReport { expiries, omitted_count: 0 };
        }
        self.period_end = now.after(EXPIRY_LOG_PERIOD);
        self.important.0.clear();
        self.others.0.clear();
        ExpiryReport { expiries, omitted_count: std::mem::take(&mut self.omitted_count) }
    }
}
