//! Finds the client that has filled the lock table. The refused clients are usually others.
//!
//! The table doesn't count keys per client, because that would slow down every request. Instead,
//! this module scans the table in batches, and only while acquires are being refused.
//!
//! If waiters have taken the room, no holder is at fault, so none is named.

use super::Shared;
use super::scan::{Pause, Scan};
use super::warning_limit::WarningLimit;
use crate::limits::{
    ADMIN_STEP_COUNT_PER_TURN, MOST_KEYS_CANDIDATE_COUNT_MAX, MOST_KEYS_PAUSE, REFUSAL_LOG_PAUSE,
    REFUSAL_LOOK_PAUSE,
};
use crate::log_targets;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use ticketing_auth::visible;
use ticketing_engine::requests::sessions::clients::ClientInfo;
use ticketing_engine::requests::{BusyCounts, BusyLimit};
use ticketing_lock_core::LockTable;
use ticketing_wire_codec::limits::SET_KEY_COUNT_MAX;
use tokio::time::sleep;
use tracing::warn;

/// The holder with the most keys, and its key count. `None` unless the table was full recently.
#[derive(Default)]
pub(crate) struct MostKeys(Mutex<Option<(Party, usize)>>);

/// What keys are grouped by: the holder's application, or else its name, or else its address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Party {
    Application(String),
    Name(Arc<str>),
    Address(SocketAddr),
}

impl Party {
    fn of(client: ClientInfo) -> Option<Self> {
        let application = client.application().map(|name| Self::Application(name.into()));
        application.or(client.name.map(Self::Name)).or(client.address.map(Self::Address))
    }

    fn log(&self, keys: usize) {
        const TEXT: &str = "the lock table is full, and this holder has most keys";
        match self {
            Self::Application(application) => warn!(
                target: log_targets::MOST_KEYS,
                keys,
                application,
                "{TEXT}"
            ),
            Self::Name(name) => warn!(
                target: log_targets::MOST_KEYS,
                keys,
                name = &**name,
                "{TEXT}"
            ),
            Self::Address(client) => warn!(target: log_targets::MOST_KEYS, keys, %client, "{TEXT}"),
        }
    }
}

impl MostKeys {
    /// Returns the `most_keys` lines of the status, or an empty string if there is no result.
    pub(crate) fn text(&self) -> String {
        let Some((party, count)) = &*self.lock() else { return String::new() };
        let (kind, value) = match party {
            Party::Application(name) => ("application", name.clone()),
            Party::Name(name) => ("name", visible(&**name)),
            Party::Address(address) => ("client", address.to_string()),
        };
        format!("most_keys {count}\nmost_keys_{kind} {value}\n")
    }

    fn lock(&self) -> MutexGuard<'_, Option<(Party, usize)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Periodically finds and logs the holder with the most keys while acquires are being refused at
/// the key or memory limit. Never returns.
pub(crate) async fn watch(shared: Arc<Shared>) {
    let mut earlier = BusyCounts::default();
    let mut valid_until = shared.now();
    let limit: WarningLimit = WarningLimit::default();
    loop {
        sleep(REFUSAL_LOOK_PAUSE).await;
        let busy = shared.counters().busy;
        let now = shared.now();
        let before = std::mem::replace(&mut earlier, busy);
        let is_reached = |limit: &BusyLimit| busy.get(*limit).count > before.get(*limit).count;
        let reached: Vec<_> =
            [BusyLimit::Keys, BusyLimit::Memory].into_iter().filter(is_reached).collect();
        if reached.is_empty() {
            if now >= valid_until {
                *shared.most_keys.lock() = None;
            }
            continue;
        }
        if reached.into_iter().all(|limit| waiters_advice(&shared, limit).is_some()) {
            *shared.most_keys.lock() = None;
            continue;
        }

        let found = count(&shared).await.largest();
        valid_until = now.after(REFUSAL_LOG_PAUSE);
        if let Some((party, keys)) = &found
            && limit.allows(now, REFUSAL_LOG_PAUSE)
        {
            party.log(*keys);
        }
        *shared.most_keys.lock() = found;
        sleep(MOST_KEYS_PAUSE).await;
    }
}

/// What to tell the operator if waiters have taken most of the room under `limit`. `None` if the
/// limit's usual advice applies.
pub(super) fn waiters_advice(shared: &Shared, limit: BusyLimit) -> Option<&'static str> {
    // Waiters only add keys by waiting for sets. The table doesn't count held keys, so assume that
    // every grant is a full set.
    let have_most_keys =
        |table: &LockTable| table.key_count() / 2 > table.grant_count() * SET_KEY_COUNT_MAX;

    shared.read_locks(|table, _, _| match limit {
        BusyLimit::Keys if have_most_keys(table) => Some(
            "the number of keys in use has reached TICKETING_MAX_KEYS, mostly because of waiting \
             requests; raise it, or find the longest queues with `ticketing-server locks --sort \
             waiters`",
        ),
        BusyLimit::Memory if table.waiter_count() > table.key_count() || have_most_keys(table) => {
            Some(
                "the memory for locks is used up, mostly by waiting requests; raise the server's \
             memory limit (the log shows which one applies), or find the longest queues with \
             `ticketing-server locks --sort waiters`",
            )
        }
        _ => None,
    })
}

/// Counts the keys of each party. The scan doesn't stop the table from shrinking, which is urgent
/// when memory is low, so some keys may be missed or counted twice.
async fn count(shared: &Shared) -> Tally {
    let mut tally = Tally::default();
    let mut scan = Scan::new(shared, Pause::Turn);
    while scan.has_more().await {
        let mut piece = Vec::new();
        scan.read(|table, holders, from, now| {
            let mut counts = BTreeMap::<_, usize>::new();
            let next = table.visit_keys(&[], from, ADMIN_STEP_COUNT_PER_TURN, now, |state| {
                if let Some(holder) = state.holder {
                    *counts.entry((holder.owner.session, holder.is_long_hold)).or_default() += 1;
                }
            });
            let named = |((session, is_long), count)| (holders.of_grant(session, is_long), count);
            piece.extend(counts.into_iter().map(named));
            next
        });

        for (client, count) in piece {
            Party::of(client).into_iter().for_each(|party| tally.add(party, count));
        }
    }
    tally
}

/// Counts keys in bounded memory with the Misra-Gries algorithm: when there are too many parties,
/// the smallest count is subtracted from all. Large holders remain, slightly undercounted.
#[derive(Default)]
struct Tally(BTreeMap<Party, usize>);

impl Tally {
    fn add(&mut self, party: Party, count: usize) {
        *self.0.entry(party).or_default() += count;
        if self.0.len() > MOST_KEYS_CANDIDATE_COUNT_MAX {
            let least = self.0.values().copied().min().unwrap_or_default();
            self.0.values_mut().for_each(|count| *count -= least);
            self.0.retain(|_, count| *count > 0);
        }
    }

    fn largest(self) -> Option<(Party, usize)> {
        self.0.into_iter().max_by_key(|(_, count)| *count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_holder_is_found_among_more_than_can_be_remembered() {
        let (mut tally, large) = (Tally::default(), Party::Name("large".into()));
        for port in 0..20_000 {
            tally.add(Party::Address(([192, 0, 2, 1], port).into()), 1);
            if port >= 10_000 && port % 10 == 0 {
                tally.add(large.clone(), 1);
            }
            assert!(tally.0.len() <= MOST_KEYS_CANDIDATE_COUNT_MAX);
        }
        let (party, count) = tally.largest().expect("there are some");
        assert!(party == large && (980..=1_000).contains(&count), "{party:?} {count}");
    }
}
