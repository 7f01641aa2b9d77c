//! Collects expired locks, busy keys and grants from the lock table, until the server logs them.

use super::busy_keys::BusyKeys;
use super::expiries::Expiries;
use super::grants::GrantLog;
use crate::requests::sessions::holders::Holders;
use ticketing_lock_core::{Contention, Event, EventSink, ExpiredGrant, GrantChange};

#[derive(Debug, Default)]
pub(crate) struct KeyLog {
    pub(crate) expiries: Expiries,
    pub(crate) busy_keys: BusyKeys,
    /// `None` unless grants are logged.
    pub(crate) grants: Option<Box<GrantLog>>,
}

impl KeyLog {
    /// Looks up the clients of the recorded holders. Must be called before another session opens,
    /// because that may cause clients without a grant to be forgotten.
    pub(crate) fn identify(&mut self, holders: Holders<'_>) {
        self.expiries.identify(holders);
        self.busy_keys.identify(holders);
        if let Some(grants) = &mut self.grants {
            grants.identify(holders);
        }
    }

    /// Records that the lock table has been replaced, rather than changed by commands.
    pub(crate) fn table_replaced(&mut self) {
        if let Some(grants) = &mut self.grants {
            grants.mark_gap();
        }
    }
}

/// Fills a key log, and passes events and expiries on to another sink.
pub(crate) struct KeyLogging<'a, S> {
    pub(crate) log: &'a mut KeyLog,
    /// Whether this server has decided on the command. Only that server reports expiries and busy
    /// keys. Every node reports grants, so that they survive the loss of the leader.
    pub(crate) is_own: bool,
    pub(crate) next: S,
}

impl<S: EventSink> EventSink for KeyLogging<'_, S> {
    #[inline(always)]
    fn event(&mut self, event: Event) {
        self.next.event(event);
    }

    fn expired(&mut self, first_key: &[u8], grant: ExpiredGrant) {
        if self.is_own {
            self.log.expiries.record(first_key, grant);
        }
        self.next.expired(first_key, grant);
    }

    fn contended(&mut self, key: &[u8], contention: Contention) {
        if self.is_own {
            self.log.busy_keys.record(key, contention);
        }
    }

    #[inline(always)]
    fn grant_changed<'k, K>(&mut self, token: u64, change: GrantChange, keys: impl FnOnce() -> K)
    where
        K: IntoIterator<Item = &'k [u8]>,
    {
        if let Some(grants) = &mut self.log.grants {
            grants.record(token, change, keys);
        }
    }
}
