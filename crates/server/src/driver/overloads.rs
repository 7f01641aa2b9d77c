//! Remembers recently overloaded keys, which the live page shows as events.

use crate::limits::{PAGE_BUSY_KEY_COUNT_MAX, PAGE_EVENT_MERGE_TIME};
use std::sync::{Arc, Mutex, PoisonError};
use ticketing_engine::requests::sessions::clients::ClientInfo;

/// A period during which acquires of one key timed out or found its queue full.
#[derive(Clone, Debug, Default)]
pub(crate) struct Overload {
    /// When this overload was last logged.
    pub(crate) unix_milliseconds: u64,
    pub(crate) key: Arc<str>,
    pub(crate) timeout_count: u64,
    pub(crate) refusal_count: u64,
    /// The key's longest queue length seen during this overload. `holder` held the key then.
    pub(crate) waiter_count: u32,
    pub(crate) holder: ClientInfo,
}

/// The most recent overloads, newest first.
#[derive(Debug, Default)]
pub(crate) struct Overloads(Mutex<Vec<Overload>>);

impl Overloads {
    /// Adds an overload, merging it with a recent entry for the same key if there is one.
    pub(crate) fn add(&self, mut new: Overload) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let since = new.unix_milliseconds.saturating_sub(PAGE_EVENT_MERGE_TIME.as_millis() as u64);
        let is_same_event =
            |earlier: &Overload| earlier.key == new.key && earlier.unix_milliseconds >= since;
        if let Some(at) = all.iter().position(is_same_event) {
            let earlier = all.remove(at);
            new.timeout_count += earlier.timeout_count;
            new.refusal_count += earlier.refusal_count;
            if earlier.waiter_count > new.waiter_count {
                new.waiter_count = earlier.waiter_count;
                new.holder = earlier.holder;
            }
        }
        all.insert(0, new);
        all.truncate(PAGE_BUSY_KEY_COUNT_MAX);
    }

    pub(crate) fn all(&self) -> Vec<Overload> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_stays_busy_is_one_event_and_their_number_is_bounded() {
        let overloads = Overloads::default();
        let add = |second: u64, key: &str, waiter_count| {
            let (unix_milliseconds, key) = (1_000 * second, key.into());
            let counts = Overload { timeout_count: 5, refusal_count: 1, ..Overload::default() };
            overloads.add(Overload { unix_milliseconds, key, waiter_count, ..counts });
        };
        add(0, "sale", 930);
        add(5, "other", 7);
        add(10, "sale", 20);
        let counts = |it: &Overload| (it.timeout_count, it.refusal_count, it.waiter_count);
        assert_eq!(
            overloads.all().iter().map(counts).collect::<Vec<_>>(),
            [(10, 2, 930), (5, 1, 7)]
        );

        (1..100).for_each(|hour| add(3_600 * hour, "sale", 1));
        assert_eq!(overloads.all().len(), PAGE_BUSY_KEY_COUNT_MAX);
    }
}
