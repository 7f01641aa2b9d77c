//! What an engine counts. Single servers and clusters both count the lock table's events here.

use super::busy::BusyCounts;
use super::busy_keys::is_long_wait;
use super::histogram::Histogram;
use ticketing_lock_core::{Contention, Event, EventSink, ExpiredGrant, GrantChange};

/// The suffix of the keys that `--hold-min` and the adapters use to enforce a minimum hold time.
/// These locks are meant to expire, so the log and the live page leave them out.
pub(crate) const MINIMUM_HOLD_SUFFIX: &[u8] = b"#min";

/// Counters for the status, metrics, the log and tests. In a cluster, an engine only reports an
/// event if its node proposed the command and has led ever since, so no event is reported twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Grants that were revoked because they could not be delivered, their waiter was frozen, or an
    /// operator released them.
    pub reclaimed: u64,
    /// Expired leases.
    pub expired: u64,
    /// Granted acquires.
    pub granted: u64,
    /// Acquires that have been admitted and are still waiting for their reply.
    pub in_flight: u64,
    /// Open sessions.
    pub sessions: usize,
    /// Acquires that were answered `Busy`.
    pub busy: BusyCounts,
    /// The expired leases that were minimum holds, which are meant to expire.
    pub expired_minimum_holds: u64,
    /// Acquires that timed out, or were withdrawn while waiting.
    pub timed_out: u64,
    /// Acquires that waited until their time was up. Unlike `timed_out`, this leaves out tries and
    /// cancelled waits.
    pub waited_in_vain: u64,
    /// Acquires that timed out or found the queue full behind a long hold, other than tries and the
    /// rounds of long waits.
    pub blocked: u64,
    /// Waiters that were dropped because their connection closed, the server stopped or drained, or
    /// the leader changed.
    pub dropped: u64,
    /// Releases that ended a grant.
    pub released: u64,
    /// Releases that matched no current grant.
    pub not_held: u64,
    /// Requests that were answered `GroupMismatch`.
    pub group_mismatch: u64,
    /// Current grants that have been renewed at least once. In a cluster, every node counts them
    /// all.
    pub long_holds: usize,
    /// Successful renewals.
    pub renewed: u64,
    /// Renewals that matched no current grant.
    pub not_renewed: u64,
    /// Renewals refused because long holds are disabled.
    pub renewals_refused: u64,
    /// Requests that this server could not serve, by kind of request.
    pub unavailable: Unavailable,
    /// How long grants have lasted.
    pub holds: Histogram,
    /// How long waiters have waited for their grants.
    pub(crate) queued_waits: Histogram,
}

/// Requests that were redirected or refused, because this server or node did not serve them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Unavailable {
    pub acquires: u64,
    /// Releases, withdrawals and probes.
    pub releases: u64,
    pub renewals: u64,
}

/// Counts events on their way to another sink.
pub(crate) struct Counting<'a, S>(pub(crate) &'a mut Counters, pub(crate) S);

impl Counters {
    /// The wait times of all granted acquires. Immediate grants are added here as zeros, which
    /// saves recording them one by one.
    pub fn waits(&self) -> Histogram {
        self.queued_waits.filled_to(self.granted)
    }
}

impl<S: EventSink> EventSink for Counting<'_, S> {
    // Each call site passes a fixed variant, so inlining reduces the match to one increment.
    #[inline(always)]
    fn event(&mut self, event: Event) {
        let Self(counters, next) = self;
        match event {
            Event::Expired { .. } => counters.expired += 1,
            Event::Granted { .. } => counters.granted += 1,
            Event::GroupMismatch { .. } => counters.group_mismatch += 1,
            Event::NotHeld { .. } => counters.not_held += 1,
            Event::Released { .. } => counters.released += 1,
            Event::NotRenewed { .. } => counters.not_renewed += 1,
            Event::Renewed { .. } => counters.renewed += 1,
            Event::TimedOut { .. } => counters.timed_out += 1,
            Event::WaiterDropped { .. } => counters.dropped += 1,
            // `BusyCounts` counts refusals instead, because some never reach the lock table.
            Event::Queued { .. } | Event::Refused { .. } | Event::Withdrawn { .. } => {}
        }
        next.event(event);
    }

    #[inline]
    fn waited(&mut self, nanoseconds: u64) {
        self.0.queued_waits.record(nanoseconds);
    }

    #[inline]
    fn held(&mut self, nanoseconds: u64) {
        self.0.holds.record(nanoseconds);
    }

    fn reclaimed(&mut self) {
        self.0.reclaimed += 1;
    }

    fn expired(&mut self, first_key: &[u8], grant: ExpiredGrant) {
        self.0.expired_minimum_holds += u64::from(first_key.ends_with(MINIMUM_HOLD_SUFFIX));
        self.1.expired(first_key, grant);
    }

    fn contended(&mut self, key: &[u8], contention: Contention) {
        self.0.waited_in_vain += u64::from(contention.wait_seconds.is_some());
        let is_behind_hold = contention.holder.is_some_and(|holder| holder.is_long_hold);
        self.0.blocked += u64::from(is_behind_hold && !is_long_wait(contention));
        self.1.contended(key, contention);
    }

    #[inline(always)]
    fn grant_changed<'k, K>(&mut self, token: u64, change: GrantChange, keys: impl FnOnce() -> K)
    where
        K: IntoIterator<Item = &'k [u8]>,
    {
        self.1.grant_changed(token, change, keys);
    }
}
