//! Collects expired locks and busy keys from the lock table, until the server logs them.

use super::busy_keys::BusyKeys;
use super::expiries::Expiries;
use crate::requests::sessions::holders::Holders;
use ticketing_lock_core::{Contention, Event, EventSink, ExpiredGrant};

#[derive(Debug, Default)]
pub(crate) struct KeyLog {
    pub(crate) expiries: Expiries,
    pub(crate) busy_keys: BusyKeys,
}

impl KeyLog {
    /// Looks up the clients of the recorded holders. Must be called before another session opens,
    /// because that may cause clients without a grant to be forgotten.
    pub(crate) fn identify(&mut self, holders: Holders<'_>) {
        self.expiries.identify(holders);
        self.busy_keys.identify(holders);
    }
}

/// Fills a key log, if there is one, and passes events and expiries on to another sink.
pub(crate) struct KeyLogging<'a, S>(pub(crate) Option<&'a mut KeyLog>, pub(crate) S);

impl<S: EventSink> EventSink for KeyLogging<'_, S> {
    #[inline(always)]
    fn event(&mut self, event: Event) {
        self.1.event(event);
    }

    fn expired(&mut self, first_key: &[u8], grant: ExpiredGrant) {
        if let Some(log) = &mut self.0 {
            log.expiries.record(first_key, grant);
        }
        self.1.expired(first_key, grant);
    }

    fn contended(&mut self, key: &[u8], contention: Contention) {
        if let Some(log) = &mut self.0 {
            log.busy_keys.record(key, contention);
        }
    }
}
