//! Recent activity, for the live page. Samples and events are derived by comparing successive
//! statuses, so they add no work to lock requests.

use crate::driver::outcomes::Outcome;
use crate::limits::{PAGE_EVENT_COUNT_MAX, PAGE_EVENT_MERGE_TIME, PAGE_SAMPLE_COUNT_MAX};
use crate::monitoring::status::Status;
use serde::Serialize;
use std::collections::VecDeque;
use ticketing_engine::requests::Counters;
use ticketing_engine::requests::statistics::histogram::Histogram;

#[derive(Debug, Default, Serialize)]
pub(super) struct History {
    /// Oldest first.
    samples: VecDeque<Sample>,
    /// Newest first.
    events: VecDeque<Event>,
    #[serde(skip)]
    last: Option<Status>,
}

#[derive(Debug, Serialize)]
struct Sample {
    unix_ms: u64,
    duration_ms: u64,
    grants: u64,
    /// Acquires that waited until their time was up.
    timeouts: u64,
    /// Tries that found their key in use, and cancelled waits. Their callers expect no lock.
    given_up: u64,
    refusals: u64,
    expiries: u64,
    /// Whether this node is the leader, but the clients that followers redirect aren't reaching it.
    misses_clients: bool,
    /// Whether the leader has had entries pending for the whole sample without committing any.
    is_stalled: bool,
    /// Handshakes that have failed because of a token or TLS.
    failed_logins: u64,
    waiters: usize,
    wait_median_seconds: Option<f64>,
    wait_p99_seconds: Option<f64>,
}

#[derive(Debug, Serialize)]
struct Event {
    /// When the event last occurred.
    unix_ms: u64,
    kind: Kind,
    count: u64,
    text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Drain,
    Expiry,
    Leader,
    Readiness,
    Refusal,
}

impl History {
    pub(super) fn record(&mut self, now: &Status) {
        let Some(before) = self.last.replace(now.clone()) else { return };
        let sample = Sample::between(&before, now);
        let unix_ms = now.unix_milliseconds;
        let mut add = |kind, count, text: &str| {
            if count > 0 {
                self.add(Event { unix_ms, kind, count, text: text.to_owned() });
            }
        };

        add(Kind::Expiry, sample.expiries, "leases expired");
        for ((outcome, count), (_, earlier)) in now.outcomes.iter().zip(&before.outcomes) {
            if let Some(text) = outcome.summary() {
                add(Kind::Refusal, count.saturating_sub(*earlier), text);
            }
        }

        match leader(now) {
            same if same == leader(&before) => {}
            Some((slot, term)) => {
                add(Kind::Leader, 1, &format!("slot {slot} leads in term {term}"))
            }
            None => add(Kind::Leader, 1, "no leader"),
        }
        match (before.waiting_for(), now.waiting_for()) {
            (None, Some(_)) => add(Kind::Readiness, 1, "not ready"),
            (Some(_), None) => add(Kind::Readiness, 1, "ready"),
            _ => {}
        }
        match (before.is_draining, now.is_draining) {
            (false, true) => add(Kind::Drain, 1, "a drain has begun"),
            (true, false) => add(Kind::Drain, 1, "the drain has ended"),
            _ => {}
        }

        if self.samples.len() == PAGE_SAMPLE_COUNT_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
    }

    /// Adds an event. Recurring expiries and refusals are merged into one entry, so that they don't
    /// push out rare events.
    fn add(&mut self, mut event: Event) {
        let since = event.unix_ms.saturating_sub(PAGE_EVENT_MERGE_TIME.as_millis() as u64);
        let is_repeated = |earlier: &Event| earlier.text == event.text && earlier.unix_ms >= since;
        if matches!(event.kind, Kind::Expiry | Kind::Refusal)
            && let Some(at) = self.events.iter().position(is_repeated)
            && let Some(earlier) = self.events.remove(at)
        {
            event.count += earlier.count;
        }
        self.events.push_front(event);
        self.events.truncate(PAGE_EVENT_COUNT_MAX);
    }
}

impl Sample {
    fn between(before: &Status, now: &Status) -> Self {
        let growth = |count: fn(&Counters) -> u64| {
            let total = |status| of_all_leaders(status).map(count).sum::<u64>();
            total(now).saturating_sub(total(before))
        };
        let waits = |status| {
            of_all_leaders(status).fold(Histogram::default(), |sum, more| sum + more.waits())
        };
        let waits = waits(now) - waits(before);
        let wait_seconds = |share| waits.quantile(share).map(|time| time.as_secs_f64());

        Self {
            unix_ms: now.unix_milliseconds,
            duration_ms: now.uptime.saturating_sub(before.uptime).as_millis() as u64,
            grants: growth(|counters| counters.granted),
            timeouts: growth(|counters| counters.waited_in_vain),
            given_up: growth(|counters| counters.timed_out - counters.waited_in_vain),
            refusals: growth(|counters| counters.busy.total()),
            expiries: growth(|counters| counters.expired - counters.expired_minimum_holds),
            misses_clients: now.node.as_ref().is_some_and(|node| node.misses_clients),
            is_stalled: awaited_commit(now)
                .is_some_and(|commit| awaited_commit(before) == Some(commit)),
            failed_logins: failed_logins(now).saturating_sub(failed_logins(before)),
            waiters: now.waiter_count,
            wait_median_seconds: wait_seconds(0.5),
            wait_p99_seconds: wait_seconds(0.99),
        }
    }
}

/// This server's own counters and, in a cluster, the counters of the entries that it applied as a
/// follower. Together they let any node's page show the whole cluster's activity.
fn of_all_leaders(status: &Status) -> impl Iterator<Item = &Counters> {
    status.node.iter().map(|node| &node.followed).chain([&status.counters])
}

fn failed_logins(status: &Status) -> u64 {
    let failures = [Outcome::HandshakeCertificate, Outcome::HandshakeTls, Outcome::HandshakeToken];
    let failed = status.outcomes.iter().filter(|(outcome, _)| failures.contains(outcome));
    failed.map(|(_, count)| *count).sum()
}

/// This node's commit count so far, if it is the leader and is waiting for an entry to commit.
fn awaited_commit(status: &Status) -> Option<u64> {
    let node = status.node.as_ref()?;
    (node.pending_count > 0 || node.is_first_entry_pending).then(|| node.commits.count())
}

/// The leader's slot, and its term.
fn leader(status: &Status) -> Option<(u8, u64)> {
    let log = status.node.as_ref()?.log.as_ref()?;
    Some((log.leader?.slot(), log.term))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn status(second: u64, expired: u64) -> Status {
        let mut status = Status::default();
        (status.unix_milliseconds, status.uptime) = (1_000 * second, Duration::from_secs(second));
        status.counters.expired = expired;
        status
    }

    #[test]
    fn a_leader_is_stalled_while_it_waits_for_the_same_commit() {
        let with_pending = |count| {
            let mut status = Status::default();
            status.node.get_or_insert_default().pending_count = count;
            status
        };
        for (before, now, is_stalled) in [(0, 0, false), (0, 1, false), (1, 0, false), (1, 2, true)]
        {
            let sample = Sample::between(&with_pending(before), &with_pending(now));
            assert_eq!(sample.is_stalled, is_stalled);
        }
    }

    #[test]
    fn what_goes_on_is_one_event_and_the_history_is_bounded() {
        let mut history = History::default();
        (0..=1_000).for_each(|second| history.record(&status(second, 2 * second)));
        assert_eq!(history.samples.len(), PAGE_SAMPLE_COUNT_MAX);
        assert!(history.samples.iter().all(|each| (each.expiries, each.duration_ms) == (2, 1_000)));
        assert_eq!(history.events.iter().map(|event| event.count).collect::<Vec<_>>(), [2_000]);

        (1..100).for_each(|hour| history.record(&status(3_600 * hour, 2_000 + hour)));
        assert_eq!(history.events.len(), PAGE_EVENT_COUNT_MAX);
        assert_eq!((history.events[0].unix_ms, history.events[0].count), (99 * 3_600_000, 1));
    }
}
