//! Clients that acquire and release locks all the time, and the checks of what they observe.

use super::client::{Answer, Caller, Connection};
use super::cluster::Cluster;
use super::history::History;
use super::kept::{self, Kept};
use crate::clock::now;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};
use ticketing_test_servers::wait_until;

const WORKER_COUNT: usize = 8;
/// Number of busy keys, which half of the clients share. The others use a free key each time.
const KEY_COUNT: usize = 4;
const LEASE_SECONDS: u8 = 2;
const WAIT_SECONDS: u8 = 2;
/// Time for which each lock is held under full load.
pub(super) const HOLD: Duration = Duration::from_micros(500);
/// Pause after a reply that names no leader.
const RETRY_PAUSE: Duration = Duration::from_millis(5);
/// Time limit for a release. After it, the lease ends.
const RELEASE_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for the next grant. It is longer than every gap that is allowed.
const GRANT_TIME_MAX: Duration = Duration::from_secs(20);

/// The time in which a client relied on a lock.
#[derive(Clone, Copy, Debug)]
struct Held {
    token: u64,
    from: Instant,
    until: Instant,
}

/// Everything that the clients have observed.
#[derive(Default)]
struct Observations {
    held: BTreeMap<String, Vec<Held>>,
    grants: Vec<Instant>,
    busy_grants: [Vec<Instant>; KEY_COUNT],
    kept: Vec<Kept>,
    indeterminate: usize,
    lost: usize,
    failures: Vec<String>,
    broken: Option<String>,
}

impl Observations {
    fn record_grant(&mut self, busy_key: Option<usize>) {
        let at = now();
        self.grants.push(at);
        if let Some(key) = busy_key {
            self.busy_grants[key].push(at);
        }
    }
}

struct Shared {
    stop: AtomicBool,
    leader: AtomicU8,
    seen: Mutex<Observations>,
}

pub(crate) struct Workload {
    shared: Arc<Shared>,
    workers: Vec<JoinHandle<()>>,
    history: History,
}

/// The result of a workload.
pub(crate) struct Outcome {
    grants: usize,
    /// What the checker says about the history.
    verdict: String,
    /// Number of requests that were answered with `I`.
    indeterminate: usize,
    /// Number of requests without a reply.
    lost: usize,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { grants, verdict, indeterminate, lost } = self;
        write!(
            f,
            "{grants} grants, no conflicts, {verdict}; {indeterminate} answered I, {lost} lost"
        )
    }
}

impl Workload {
    /// The clients hold each lock for `hold`, which sets their pace.
    pub(crate) fn start(cluster: &Cluster, hold: Duration) -> Self {
        let shared = Arc::new(Shared {
            stop: AtomicBool::new(false),
            leader: AtomicU8::new(0),
            seen: Mutex::default(),
        });
        let workers = (0..WORKER_COUNT).map(|worker| {
            let target = cluster.caller(worker + 1);
            let shared = Arc::clone(&shared);
            std::thread::spawn(move || work(&target, &shared, worker, hold))
        });
        Self { workers: workers.collect(), shared, history: cluster.caller(0).history }
    }

    /// The full load, with one more client. It takes free keys and never releases them.
    pub(crate) fn start_keeping(cluster: &Cluster) -> Self {
        let mut workload = Self::start(cluster, HOLD);
        let (target, shared) = (cluster.caller(WORKER_COUNT + 1), Arc::clone(&workload.shared));
        workload.workers.push(std::thread::spawn(move || keep(&target, &shared)));
        workload
    }

    pub(crate) fn kept_count(&self) -> usize {
        self.seen().kept.len()
    }

    /// Returns the locks that this client has got since the last call.
    pub(crate) fn take_kept(&self) -> Vec<Kept> {
        std::mem::take(&mut self.seen().kept)
    }

    pub(crate) fn grant_count(&self) -> usize {
        self.seen().grants.len()
    }

    /// Describes every request so far that had no definite reply.
    pub(crate) fn failures(&self) -> Vec<String> {
        self.seen().failures.clone()
    }

    pub(crate) fn wait_for_grant(&self) -> Result<(), String> {
        let before = self.grant_count();
        let is_granted = wait_until(GRANT_TIME_MAX, || self.grant_count() > before);
        if is_granted { Ok(()) } else { Err(format!("no grant within {GRANT_TIME_MAX:?}")) }
    }

    /// Returns the longest time without a grant since `from`. Waits for the end of the current one.
    pub(crate) fn longest_gap(&self, from: Instant) -> Duration {
        self.longest_gap_of(from, |seen| &seen.grants)
    }

    /// The same for the busy key that had to wait longest.
    pub(crate) fn longest_busy_gap(&self, from: Instant) -> Duration {
        let gaps =
            (0..KEY_COUNT).map(|key| self.longest_gap_of(from, |seen| &seen.busy_grants[key]));
        gaps.max().unwrap_or_default()
    }

    fn longest_gap_of(
        &self,
        from: Instant,
        grants: impl Fn(&Observations) -> &[Instant],
    ) -> Duration {
        let before = grants(&self.seen()).len();
        wait_until(GRANT_TIME_MAX, || grants(&self.seen()).len() > before);
        let (seen, end) = (self.seen(), now());
        // The clients wait for this lock, which would count as a gap.
        let first = grants(&seen).partition_point(|at| *at < from);
        let times = grants(&seen)[first..].to_vec();
        drop(seen);
        let mut longest = Duration::ZERO;
        let mut last = from;
        for at in times {
            longest = longest.max(at - last);
            last = at;
        }
        longest.max(end - last)
    }

    /// Ends the load and checks everything that was observed.
    pub(crate) fn finish(mut self) -> Result<Outcome, String> {
        self.shared.stop.store(true, Ordering::Relaxed);
        for worker in self.workers.drain(..) {
            worker.join().map_err(|_| "a client panicked")?;
        }
        let seen = self.seen();
        if let Some(broken) = &seen.broken {
            return Err(broken.clone());
        }
        for (key, held) in &seen.held {
            check(key, held)?;
        }
        let Observations { indeterminate, lost, .. } = *seen;
        Ok(Outcome {
            grants: seen.grants.len(),
            verdict: self.history.check()?,
            indeterminate,
            lost,
        })
    }

    fn seen(&self) -> std::sync::MutexGuard<'_, Observations> {
        self.shared.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Workload {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        for worker in self.workers.drain(..) {
            let _ = worker.join();
        }
    }
}

/// Checks that the key has one holder at a time and that tokens grow.
fn check(key: &str, held: &[Held]) -> Result<(), String> {
    let mut held = held.to_vec();
    held.sort_unstable_by_key(|held| held.token);
    for pair in held.windows(2) {
        let [first, second] = pair else { continue };
        if first.token == second.token {
            return Err(format!("key {key}: token {} was granted twice", first.token));
        }
        if second.from < first.until {
            return Err(format!("key {key}: two holders: {first:?} and {second:?}"));
        }
    }
    Ok(())
}

fn work(cluster: &Caller, shared: &Shared, worker: usize, hold: Duration) {
    let mut connections: BTreeMap<usize, Connection> = BTreeMap::new();
    let mut slot = worker % cluster.identity.slots.len();
    let mut turn = worker;
    while !shared.stop.load(Ordering::Relaxed) {
        turn += 1;
        let busy = worker.is_multiple_of(2).then_some(turn % KEY_COUNT);
        let name =
            busy.map_or_else(|| format!("own-{worker}-{turn}"), |key| format!("shared-{key}"));
        let Some(connected) = connect(&mut connections, cluster, slot) else {
            slot = next_slot(cluster, shared, slot);
            continue;
        };
        slot = connected;
        let sent = now();
        let connection = connections.get_mut(&slot).expect("just connected");
        match connection.acquire(&name, WAIT_SECONDS, LEASE_SECONDS) {
            Ok(Answer::Granted(token)) => {
                let from = now();
                let valid_before = sent + Duration::from_secs(LEASE_SECONDS.into());
                shared.leader.store(slot as u8, Ordering::Relaxed);
                record(shared, |seen| seen.record_grant(busy));
                sleep(hold);
                let until = now().min(valid_before);
                if from < until {
                    let held = Held { token, from, until };
                    record(shared, |seen| seen.held.entry(name.clone()).or_default().push(held));
                }
                slot = release(&mut connections, cluster, shared, slot, &name, token);
            }
            Ok(Answer::Moved(Some(leader))) => {
                slot = usize::from(leader);
                sleep(RETRY_PAUSE / 5);
            }
            Ok(Answer::Moved(None)) => {
                slot = next_slot(cluster, shared, slot);
                sleep(RETRY_PAUSE);
            }
            Ok(Answer::TimedOut) => {}
            Ok(Answer::Indeterminate) => {
                record(shared, |seen| {
                    seen.indeterminate += 1;
                    seen.failures.push(format!("slot {slot}: I after {:.0?}", now() - sent));
                });
                slot = give_up(&mut connections, cluster, shared, slot, busy.is_some());
            }
            Ok(other) => {
                record(shared, |seen| seen.broken = Some(format!("an acquire answered {other:?}")));
            }
            Err(error) => {
                record(shared, |seen| {
                    seen.lost += 1;
                    seen.failures.push(format!("slot {slot}: {error} after {:.0?}", now() - sent));
                });
                slot = give_up(&mut connections, cluster, shared, slot, busy.is_some());
            }
        }
    }
}

/// It has a request in flight most of the time, so a fault follows right after one of its grants.
fn keep(cluster: &Caller, shared: &Shared) {
    let (mut connections, mut slot) = (BTreeMap::new(), 0);
    for turn in (0_u64..).take_while(|_| !shared.stop.load(Ordering::Relaxed)) {
        let Some(connected) = connect(&mut connections, cluster, slot) else {
            slot = next_slot(cluster, shared, slot);
            continue;
        };
        slot = connected;
        let key = format!("kept-{turn}");
        let connection = connections.get_mut(&slot).expect("just connected");
        match connection.acquire(&key, 0, kept::LEASE_SECONDS) {
            Ok(Answer::Granted(token)) => {
                record(shared, |seen| seen.kept.push(Kept { key, token }));
            }
            other => {
                if other.is_err() {
                    connections.remove(&slot);
                }
                slot = next_slot(cluster, shared, slot);
                sleep(RETRY_PAUSE);
            }
        }
    }
}

/// Ends a connection whose last acquire may have been granted. If others need the key, withdraws
/// the acquire like every official client. Returns the slot that is probably the leader.
fn give_up(
    connections: &mut BTreeMap<usize, Connection>,
    cluster: &Caller,
    shared: &Shared,
    slot: usize,
    is_busy: bool,
) -> usize {
    let next = next_slot(cluster, shared, slot);
    match connections.remove(&slot).map(Connection::into_withdrawal) {
        Some((key, id)) if is_busy => release(connections, cluster, shared, next, &key, id),
        _ => next,
    }
}

/// Releases a lock by the rules for clients. Returns the slot that is probably the leader.
fn release(
    connections: &mut BTreeMap<usize, Connection>,
    cluster: &Caller,
    shared: &Shared,
    mut slot: usize,
    name: &str,
    token: u64,
) -> usize {
    let end = now() + RELEASE_TIME_MAX;
    while now() < end {
        let Some(connected) = connect(connections, cluster, slot) else {
            slot = next_slot(cluster, shared, slot);
            continue;
        };
        slot = connected;
        let connection = connections.get_mut(&slot).expect("just connected");
        match connection.release(name, token) {
            Ok(Answer::Released | Answer::NotHeld) => return slot,
            Ok(Answer::Moved(Some(leader))) => slot = usize::from(leader),
            Ok(_) => slot = next_slot(cluster, shared, slot),
            Err(_) => {
                connections.remove(&slot);
                slot = next_slot(cluster, shared, slot);
            }
        }
        sleep(RETRY_PAUSE);
    }
    slot
}

/// Connects to `slot`, or to the leader that this node has announced. Like every official client,
/// this sends no more requests to a leader that has announced its successor.
fn connect(
    connections: &mut BTreeMap<usize, Connection>,
    cluster: &Caller,
    slot: usize,
) -> Option<usize> {
    let slot = match connections.get_mut(&slot).map(Connection::take_leader) {
        Some(Ok(Some(leader))) => usize::from(leader),
        _ => slot,
    };
    if connections.get_mut(&slot).is_some_and(|connection| connection.take_leader().is_err()) {
        connections.remove(&slot);
    }
    if let std::collections::btree_map::Entry::Vacant(place) = connections.entry(slot) {
        match cluster.open(slot) {
            Ok(connection) => {
                place.insert(connection);
            }
            Err(_) => {
                sleep(RETRY_PAUSE);
                return None;
            }
        }
    }
    Some(slot)
}

/// Returns the last known leader, or the next slot.
fn next_slot(cluster: &Caller, shared: &Shared, slot: usize) -> usize {
    let leader = usize::from(shared.leader.load(Ordering::Relaxed));
    if leader != slot && leader < cluster.identity.slots.len() {
        leader
    } else {
        (slot + 1) % cluster.identity.slots.len()
    }
}

fn record(shared: &Shared, change: impl FnOnce(&mut Observations)) {
    change(&mut shared.seen.lock().unwrap_or_else(PoisonError::into_inner));
}
