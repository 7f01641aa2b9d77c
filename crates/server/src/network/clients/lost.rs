//! Frees capacity at a connection limit by closing connections that the network has silently lost.
//!
//! A client replaces a lost connection within seconds, but the server's kernel takes much longer to
//! notice the loss, and never does behind a proxy. Silence alone proves nothing, because the
//! protocol has no heartbeat, but a long hold's renewals act as one. So while new connections are
//! being refused, an overdue renewal makes the server close connections that may be the holder's
//! and have been silent since the renewal was due.
//!
//! A holder that has died stays overdue for the rest of its lease, and idle connections from its
//! host look just like lost ones. So each refusal justifies closing only one client's connections.

use crate::driver::Shared;
use crate::driver::outcomes::Outcome;
use crate::driver::scan::{Pause, Scan};
use crate::driver::silence::Heard;
use crate::limits::ADMIN_STEP_COUNT_PER_TURN;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use ticketing_engine::requests::access::rights::Rights;
use ticketing_lock_core::{Instant, KeyState, SessionId, lease_time};
use tokio::sync::Notify;
use tokio::time::sleep;

/// How many times a client renews a long hold per lease period.
const RENEWALS_PER_LEASE: u32 = 3;
/// How late a renewal must be to count as overdue. This is less than the 2.5 s for which a client
/// waits for an answer before it reconnects.
const LATENESS_MAX: Duration = Duration::from_secs(1);
/// How long a healthy cluster is assumed to take at most from receiving a renewal to applying it.
const COMMIT_TIME_MAX: Duration = Duration::from_millis(200);
/// How many connections one client opens to a single server. A search closes at most this many per
/// overdue hold, and at most this many per refusal.
const CONNECTIONS_PER_CLIENT_MAX: usize = 2;
/// How long to keep searching for lost connections after refusing a client. This exceeds the
/// client's longest reconnect back-off, which is 3.2 s before jitter.
const SEARCH_TIME: Duration = Duration::from_secs(4);
/// Shortest pause between two searches.
const SEARCH_PAUSE_MIN: Duration = Duration::from_millis(250);
/// The pause after a search is at least this many times as long as the search took. This limits the
/// load when there are very many locks.
const PAUSE_PER_SEARCH_TIME: u32 = 4;

/// Tracks which connection limits were hit recently, and closes lost connections to make room.
pub(crate) struct LostConnections {
    /// The server's limit on connections.
    connection_count_max: u32,
    /// The refusals that no room has been made for, by application name.
    refusals: Mutex<BTreeMap<Option<String>, Refusals>>,
    refused: Notify,
}

/// The recent refusals at one limit.
#[derive(Clone)]
struct Refusals {
    /// The application whose limit is reached, or `None` for the limit of the server.
    application: Option<Arc<Rights>>,
    count: usize,
    last_at: Instant,
}

/// A snapshot of a long hold and the timing of its renewals.
struct Hold {
    key: Vec<u8>,
    /// The session that acquired the lock. That session may have ended since.
    owner: SessionId,
    /// The IP address of the owner's client, if this server knows it. Otherwise, connections from
    /// any host may be closed when the hold is overdue.
    host: Option<IpAddr>,
    renewed_at: Instant,
    due_at: Instant,
    is_overdue: bool,
}

/// The overdue holds of one host.
#[derive(Default)]
struct Overdue {
    owners: HashSet<SessionId>,
    renewed_at: BTreeSet<Instant>,
    last_due_at: Option<Instant>,
    /// How many more connections may be closed because of these holds.
    allowance: usize,
}

impl LostConnections {
    pub(crate) fn new(connection_count_max: u32) -> Self {
        Self { connection_count_max, refusals: Mutex::default(), refused: Notify::new() }
    }

    pub(crate) fn record_refusal(&self, application: Option<Arc<Rights>>, now: Instant) {
        let name = application.as_ref().map(|rights| rights.name().to_owned());
        let mut all = self.refusals();
        let count = all.get(&name).map_or(0, |earlier| earlier.count).saturating_add(1);
        all.insert(name, Refusals { application, count, last_at: now });
        self.refused.notify_one();
    }

    /// Finds and closes lost connections whenever clients are being refused. Never returns.
    pub(crate) async fn search(&self, shared: &Shared) {
        loop {
            let begun = shared.now();
            let recent = self.recent(begun);
            if recent.is_empty() {
                self.refused.notified().await;
                continue;
            }

            let holds = long_holds(shared).await;
            for (name, refusals) in recent {
                if self.make_room(shared, &refusals, &holds) {
                    self.refusals().remove(&name);
                }
            }
            sleep(SEARCH_PAUSE_MIN.max(PAUSE_PER_SEARCH_TIME * begun.until(shared.now()))).await;
        }
    }

    /// Closes lost connections if the limit is still reached. Returns `true` if it has found or
    /// made room.
    fn make_room(&self, shared: &Shared, refusals: &Refusals, holds: &[Hold]) -> bool {
        let application = refusals.application.as_deref();
        let is_own = |hold: &&Hold| application.is_none_or(|rights| rights.allows(&hold.key));
        let holds: Vec<_> = holds.iter().filter(is_own).collect();
        if !holds.iter().any(|hold| hold.is_overdue) {
            return false;
        }

        let name = application.map(Rights::name);
        let connections = shared.heard(name);
        let limit = application.and_then(Rights::connection_count_max);
        if connections.len() < limit.unwrap_or(self.connection_count_max) as usize {
            return true;
        }

        let mut lost = choose(&holds, &connections);
        lost.truncate(refusals.count.saturating_mul(CONNECTIONS_PER_CLIENT_MAX));
        lost.retain(|heard| shared.end_silent(heard));

        let whose = name.map(|name| format!("application {name}: ")).unwrap_or_default();
        let reason = format_args!(
            "{whose}the client is silent and overdue to renew a long hold, so it was dropped to \
             make room for new connections; look for a NAT, firewall or proxy that drops idle \
             connections"
        );
        for heard in &lost {
            shared.outcomes.refuse(Outcome::EndedSilent, heard.address, &reason);
        }
        !lost.is_empty()
    }

    fn recent(&self, now: Instant) -> BTreeMap<Option<String>, Refusals> {
        let mut all = self.refusals();
        all.retain(|_, refusals| refusals.last_at.until(now) < SEARCH_TIME);
        all.clone()
    }

    fn refusals(&self) -> MutexGuard<'_, BTreeMap<Option<String>, Refusals>> {
        self.refusals.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Collects all long holds, scanning the table in batches so that clients are served in between. If
/// the table shrinks during the scan, some holds may be missed until the next search.
async fn long_holds(shared: &Shared) -> Vec<Hold> {
    let mut by_token = BTreeMap::new();
    let mut scan = Scan::new(shared, Pause::Turn);
    while scan.has_more().await {
        scan.read(|table, clients, from, now| {
            if by_token.len() >= table.long_hold_count() {
                return None;
            }
            table.visit_keys(&[], from, ADMIN_STEP_COUNT_PER_TURN, now, |state| {
                let KeyState { key, holder, .. } = state;
                let Some(holder) = holder.filter(|holder| holder.is_long_hold) else { return };
                let Some(lease) = table.lease(holder.token, key) else { return };

                let age = lease_time(lease.seconds).saturating_sub(holder.lease_left);
                let period = Duration::from_secs(lease.seconds.into()) / RENEWALS_PER_LEASE;
                let renewed_at =
                    Instant::from_nanos(now.as_nanos().saturating_sub(age.as_nanos() as u64));
                let hold = Hold {
                    key: key.to_vec(),
                    owner: holder.owner.session,
                    host: clients.of_session(holder.owner.session).address.map(|at| at.ip()),
                    renewed_at,
                    due_at: renewed_at.after(period),
                    is_overdue: age >= period + LATENESS_MAX,
                };
                by_token.insert(holder.token, hold);
            })
        });
    }
    by_token.into_values().collect()
}

/// Picks the connections to close: first those that acquired an overdue hold or appear to have
/// renewed it last, then those that have been silent longest. A connection that has waiters or
/// appears to renew a hold on time is spared, unless it acquired an overdue hold.
fn choose(holds: &[&Hold], connections: &[Heard]) -> Vec<Heard> {
    let mut hosts = BTreeMap::<_, Overdue>::new();
    let mut punctual = HashMap::new();
    for hold in holds {
        if hold.is_overdue {
            let overdue = hosts.entry(hold.host).or_default();
            overdue.owners.insert(hold.owner);
            overdue.renewed_at.insert(hold.renewed_at);
            overdue.last_due_at = overdue.last_due_at.max(Some(hold.due_at));
            overdue.allowance += CONNECTIONS_PER_CLIENT_MAX;
        } else {
            punctual.insert(hold.owner, hold.renewed_at);
        }
    }

    let suspect = |heard: &Heard| {
        let own_host = heard.address.map(|address| address.ip());
        let (host, overdue) = hosts.get_key_value(&own_host).or(hosts.get_key_value(&None))?;
        let session = heard.session;
        let committed_at = heard.at.after(COMMIT_TIME_MAX);
        let is_owner = overdue.owners.contains(&session);
        let has_carried = overdue.renewed_at.range(heard.at..=committed_at).next().is_some();
        let is_needed =
            heard.has_waiters || punctual.get(&session).is_some_and(|at| *at <= committed_at);
        let is_lost = Some(heard.at) < overdue.last_due_at && (is_owner || !is_needed);
        is_lost.then_some(((!is_owner, !has_carried, heard.at), *host, *heard))
    };
    let mut suspects: Vec<_> = connections.iter().filter_map(suspect).collect();
    suspects.sort_unstable_by_key(|(rank, ..)| *rank);

    let mut lost = Vec::new();
    for (_, host, heard) in suspects {
        if let Some(overdue) = hosts.get_mut(&host).filter(|overdue| overdue.allowance > 0) {
            overdue.allowance -= 1;
            lost.push(heard);
        }
    }
    lost
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: [u8; 4] = [192, 0, 2, 1];
    const NOW_SECONDS: u64 = 100;

    fn at(seconds: u64) -> Instant {
        Instant::from_nanos(seconds * 1_000_000_000)
    }

    /// With a lease of 15 s.
    fn hold(owner: u64, renewed: u64) -> Hold {
        let (renewed_at, due_at) = (at(renewed), at(renewed + 5));
        let (host, is_overdue) = (Some(HOST.into()), renewed + 6 <= NOW_SECONDS);
        let owner = SessionId::from_u64(owner);
        Hold { key: Vec::new(), owner, host, renewed_at, due_at, is_overdue }
    }

    fn heard(session: u64, seconds: u64) -> Heard {
        let (session, address) = (SessionId::from_u64(session), Some((HOST, 1).into()));
        Heard { session, address, at: at(seconds), has_waiters: false }
    }

    fn chosen(holds: &[Hold], connections: &[Heard]) -> Vec<u64> {
        let lost = choose(&holds.iter().collect::<Vec<_>>(), connections);
        lost.iter().map(|heard| heard.session.get()).collect()
    }

    #[test]
    fn an_overdue_hold_ends_its_connection_and_the_most_silent_one_of_its_host() {
        let connections = [heard(1, 50), heard(2, 10), heard(3, 90), heard(4, 92)];
        assert_eq!(chosen(&[hold(4, 90)], &connections), [4, 3]);
        assert_eq!(chosen(&[hold(9, 90)], &connections), [3, 2], "the owner was replaced before");
        assert_eq!(chosen(&[Hold { host: None, ..hold(9, 91) }], &connections), [2, 1]);
        assert_eq!(chosen(&[hold(4, 95)], &connections), [0; 0], "it is not overdue");
    }

    #[test]
    fn connections_stay_that_are_heard_that_wait_that_renew_or_that_are_of_another_host() {
        let waiting = Heard { has_waiters: true, ..heard(2, 10) };
        let other = Heard { address: Some(([192, 0, 2, 2], 1).into()), ..heard(3, 10) };
        let renewing = Hold { is_overdue: false, ..hold(4, 80) };
        let connections = [heard(1, 96), waiting, other, heard(4, 80)];
        assert_eq!(chosen(&[hold(1, 90), renewing], &connections), [0; 0]);
        assert_eq!(chosen(&[hold(2, 90)], &[waiting]), [2], "it waits, but does not renew");
        assert_eq!(chosen(&[hold(9, 90), hold(4, 99)], &[heard(4, 80)]), [4], "another renews");
    }
}
