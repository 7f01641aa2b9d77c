//! Finds the keys with the longest queues and the oldest holders. The search only runs when a live
//! page asks for it.

use super::observer::OnRequest;
use crate::driver::Shared;
use crate::driver::scan::{Pause, Scan};
use crate::limits::{
    ADMIN_STEP_COUNT_PER_TURN, PAGE_KEY_COUNT_MAX, PAGE_KEYS_AGE_MAX, PAGE_SEARCH_PAUSE,
    PAGE_STANDBY_LOOK_COUNT_MAX, PAGE_WAITING_COUNT_MAX,
};
use crate::monitoring::client_fields::ClientFields;
use serde::Serialize;
use std::sync::Arc;
use ticketing_engine::cluster::log::old_leases::is_client_key;
use ticketing_engine::requests::sessions::holders::Holders;
use ticketing_lock_core::{Instant, KeyState, LockTable, QueuePlace};
use ticketing_wire_codec::limits::WAIT_SECONDS_MAX;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{sleep, timeout};

pub(super) struct Search {
    task: OnRequest<Arc<HotKeys>>,
    waiting: Semaphore,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct HotKeys {
    longest_lines: Vec<HotKey>,
    oldest_holders: Vec<HotKey>,
    /// Of the free keys that callers other than standbys are waiting for, the one with the oldest
    /// blocker. It may be in neither list.
    blocked_free_key: Option<HotKey>,
    /// The total number of waiters in queues that contain only standbys, including unlisted queues.
    standbys: u64,
}

#[derive(Clone, Debug, Serialize)]
struct HotKey {
    key: Option<String>,
    #[serde(flatten)]
    who: ClientFields,
    waiters: u32,
    has_only_standbys: bool,
    first_waiter: Option<ClientFields>,
    held_ms: Option<u64>,
    lease_left_ms: Option<u64>,
    /// `None` unless the key is free.
    blocker: Option<Blocker>,
}

/// The held key that a set is waiting for, while it keeps others from getting a free key.
#[derive(Clone, Debug, Serialize)]
struct Blocker {
    key: Option<String>,
    held_ms: u64,
}

impl Search {
    /// Spawns the search task. Must be called within the I/O threads' runtime.
    pub(super) fn start(shared: Arc<Shared>) -> Self {
        let (requests, mut requested) = mpsc::channel(1);
        let (publisher, results) = watch::channel(Arc::default());
        tokio::spawn(async move {
            loop {
                match timeout(PAGE_KEYS_AGE_MAX, requested.recv()).await {
                    Ok(Some(())) => {
                        publisher.send_replace(Arc::new(HotKeys::find(&shared).await));
                        sleep(PAGE_SEARCH_PAUSE).await;
                    }
                    Ok(None) => return,
                    Err(_) => drop(publisher.send_replace(Arc::default())),
                }
            }
        });

        Self {
            task: OnRequest { requests, results },
            waiting: Semaphore::new(PAGE_WAITING_COUNT_MAX),
        }
    }

    /// Requests a new search and returns its result. If the search takes too long, or too many
    /// pages are already waiting, returns the previous result, or an empty one if that has expired.
    pub(super) async fn result(&self) -> HotKeys {
        if let Ok(_place) = self.waiting.try_acquire() {
            let _ = timeout(2 * PAGE_SEARCH_PAUSE, self.task.next()).await;
        }
        let last = Arc::clone(&self.task.results.borrow());
        Arc::unwrap_or_clone(last)
    }
}

impl HotKeys {
    async fn find(shared: &Shared) -> Self {
        let mut found = Self::default();
        let mut scan = Scan::new(shared, Pause::Sleep);
        while scan.has_more().await {
            scan.read(|table, clients, from, now| {
                let visit = |state: KeyState<'_>| {
                    let describe = || HotKey::new(&state, table, clients, now);
                    let are_standbys = has_only_standbys(&state, table, now);
                    found.add_queue(&state, are_standbys, describe);
                    if state.holder.is_none() && !are_standbys {
                        let held_ms = table.blocker_of(state.key, now).as_ref().and_then(held_ms);
                        let oldest = found.blocked_free_key.as_ref();
                        if held_ms > oldest.and_then(|hot| Some(hot.blocker.as_ref()?.held_ms)) {
                            found.blocked_free_key = Some(describe());
                        }
                    }
                };
                table.visit_lines(from, ADMIN_STEP_COUNT_PER_TURN, now, visit)
            });
        }

        found.oldest_holders = shared.read_locks(|table, clients, now| {
            let oldest = table.oldest_grants(now).filter(is_client_key).take(PAGE_KEY_COUNT_MAX);
            oldest.map(|state| HotKey::new(&state, table, clients, now)).collect()
        });
        found
    }

    /// Adds a queue to the list of the longest queues, if it ranks high enough. Queues with only
    /// standbys rank low, and keys without a holder last, whose waiters are sets that are blocked
    /// elsewhere. So neither can crowd out a key that is stuck.
    fn add_queue(
        &mut self,
        state: &KeyState<'_>,
        are_standbys: bool,
        describe: impl FnOnce() -> HotKey,
    ) {
        if are_standbys && state.holder.is_some() {
            self.standbys += u64::from(state.waiter_count);
        }
        let weight = (state.holder.is_some(), !are_standbys, state.waiter_count);
        let rank = self.longest_lines.partition_point(|line| {
            (line.held_ms.is_some(), !line.has_only_standbys, line.waiters) >= weight
        });
        if rank < PAGE_KEY_COUNT_MAX {
            self.longest_lines.insert(rank, describe());
            self.longest_lines.truncate(PAGE_KEY_COUNT_MAX);
        }
    }

    pub(super) fn remove_names(&mut self) {
        let listed = self.longest_lines.iter_mut().chain(&mut self.oldest_holders);
        for hot in listed.chain(&mut self.blocked_free_key) {
            hot.key = None;
            hot.blocker.iter_mut().for_each(|blocker| blocker.key = None);
            hot.who = ClientFields::default();
            hot.first_waiter = None;
        }
    }
}

impl HotKey {
    fn new(state: &KeyState<'_>, table: &LockTable, clients: Holders<'_>, now: Instant) -> Self {
        let who =
            state.holder.map(|holder| clients.of_grant(holder.owner.session, holder.is_long_hold));
        let mut first_waiter = None;
        // The holder, if any, counts as the queue's first member, so visit one more to reach a
        // waiter.
        let member_count = u32::from(state.holder.is_some()) + 1;
        table.visit_waiters(state.key, QueuePlace::default(), member_count, now, |waiter| {
            first_waiter = Some(clients.of_session(waiter.owner.session).into());
        });
        let name = |key| Some(String::from_utf8_lossy(key).into_owned());
        let blocker = table.blocker_of(state.key, now).filter(|_| state.holder.is_none());
        let blocker =
            blocker.and_then(|it| Some(Blocker { key: name(it.key), held_ms: held_ms(&it)? }));

        Self {
            key: name(state.key),
            who: who.unwrap_or_default().into(),
            waiters: state.waiter_count,
            has_only_standbys: has_only_standbys(state, table, now),
            first_waiter,
            held_ms: held_ms(state),
            blocker,
            lease_left_ms: state.holder.map(|holder| holder.lease_left.as_millis() as u64),
        }
    }
}

fn held_ms(state: &KeyState<'_>) -> Option<u64> {
    state.holder.map(|holder| holder.held.as_millis() as u64)
}

/// Whether the key's waiters are known to be all standbys: callers in a long wait behind a holder
/// that renews its lease. The protocol doesn't mark long waits, so any request with the maximum
/// wait time counts as one.
fn has_only_standbys(state: &KeyState<'_>, table: &LockTable, now: Instant) -> bool {
    let holder = state.holder.or_else(|| table.blocker_of(state.key, now)?.holder);
    if !holder.is_some_and(|holder| holder.is_long_hold) {
        return false;
    }
    let mut are_long_waits = true;
    let front = QueuePlace::default();
    let unread =
        table.visit_waiters(state.key, front, PAGE_STANDBY_LOOK_COUNT_MAX, now, |waiter| {
            are_long_waits &=
                (waiter.waited + waiter.wait_left).as_secs() >= u64::from(WAIT_SECONDS_MAX);
        });
    are_long_waits && unread.is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Waker};

    #[tokio::test]
    async fn only_a_few_pages_wait_for_a_search() {
        let (requests, _requested) = mpsc::channel(1);
        let (_publisher, results) = watch::channel(Arc::default());
        let waiting = Semaphore::new(PAGE_WAITING_COUNT_MAX);
        let search = Search { task: OnRequest { requests, results }, waiting };
        let mut pages: Vec<_> = (0..50).map(|_| Box::pin(search.result())).collect();
        let mut context = Context::from_waker(Waker::noop());
        pages.retain_mut(|page| page.as_mut().poll(&mut context).is_pending());
        assert_eq!(pages.len(), PAGE_WAITING_COUNT_MAX);
    }
}
