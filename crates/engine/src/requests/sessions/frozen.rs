//! Finds the waiters of frozen processes, which would each block their key for a whole lease.
//!
//! While it waits, a client may send *probes*: requests that change nothing, but whose answers show
//! that its lock had not been granted yet. Such a client counts its lease from its last answered
//! request, so it cannot use a grant if its connection has been silent for longer than the lease.
//! If the silence has also lasted [`FROZEN_SILENCE_MIN`], the waiter is normally *skipped* when its
//! turn comes: it is answered `NotActive`, and its grant is revoked. This is decided before the
//! reply is queued, so no client ever sees the token.
//!
//! Skipping needs no replicated state, so it works in a cluster with nodes of any version.

use crate::limits::{
    FROZEN_SILENCE_MIN, SERVER_STALL_TIME_MIN, SKIP_LOG_COUNT_MAX, SKIP_LOG_PERIOD,
};
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};

/// Tracks how long a connection has been silent, and whether its client is expected to send probes.
#[derive(Debug, Default)]
pub(crate) struct Silence {
    /// When the silence began. It restarts on input, and after any delay that the server caused,
    /// such as a stall or a wait for the log.
    since: Instant,
    /// Whether the server has executed a probe from this connection.
    has_probed: bool,
    /// Whether the client has sent its name. This shows that it supports probes, even if it has
    /// never waited long enough (a second) to send one.
    has_name: bool,
    /// The latest grant time among the connection's expired locks.
    expired_grant_at: Option<Instant>,
}

impl Silence {
    #[inline]
    pub(crate) const fn restart(&mut self, now: Instant) {
        self.since = now;
    }

    pub(crate) const fn record_probe(&mut self) {
        self.has_probed = true;
    }

    pub(crate) const fn record_name(&mut self) {
        self.has_name = true;
    }

    /// Records that one of the connection's locks has just expired, `held` after it was granted.
    pub(crate) fn record_expiry(&mut self, held: Duration, now: Instant) {
        let granted_at = now.as_nanos().saturating_sub(held.as_nanos() as u64);
        self.expired_grant_at = self.expired_grant_at.max(Some(Instant::from_nanos(granted_at)));
    }

    /// Returns how long the client has been silent if it counts as frozen, meaning that it could
    /// not use a grant of `lease_seconds`.
    pub(crate) fn frozen_for(
        &self,
        lease_seconds: u8,
        server: &Uptime,
        now: Instant,
    ) -> Option<Duration> {
        let would_probe =
            self.has_probed || self.has_name && self.expired_grant_at >= Some(self.since);
        let silence = self.since.max(server.runs_since(now)).until(now);
        let lease = Duration::from_secs(lease_seconds.into());
        (would_probe && silence > lease && silence >= FROZEN_SILENCE_MIN).then_some(silence)
    }
}

/// Tracks how long the server has been running without a stall.
#[derive(Debug, Default)]
pub(crate) struct Uptime {
    since: Instant,
    ticked_at: Instant,
}

impl Uptime {
    pub(crate) fn tick(&mut self, now: Instant) {
        *self = Self { since: self.runs_since(now), ticked_at: now };
    }

    /// When the last stall ended. This also detects a stall that `tick` has not seen yet, because a
    /// lock may be granted before the next tick.
    fn runs_since(&self, now: Instant) -> Instant {
        if self.ticked_at.until(now) >= SERVER_STALL_TIME_MIN { now } else { self.since }
    }
}

/// Rate-limits the logging of frozen connections whose waiters were skipped.
#[derive(Debug, Default)]
pub(crate) struct SkipLog {
    /// The skipped sessions chosen for logging in this period, and how long each had been silent.
    skipped: Vec<(SessionId, Duration)>,
    /// How many entries of `skipped` have already been returned by `take`.
    taken_count: usize,
    period_end: Instant,
}

impl SkipLog {
    pub(crate) fn record(&mut self, session: SessionId, silence: Duration) {
        let is_new = self.skipped.iter().all(|(other, _)| *other != session);
        if is_new && self.skipped.len() < SKIP_LOG_COUNT_MAX {
            self.skipped.push((session, silence));
        }
    }

    /// Returns the sessions recorded since the last call, and starts a new period if this one is
    /// over.
    pub(crate) fn take(&mut self, now: Instant) -> Vec<(SessionId, Duration)> {
        let new = self.skipped[self.taken_count..].to_vec();
        if now >= self.period_end {
            self.period_end = now.after(SKIP_LOG_PERIOD);
            self.skipped.clear();
        }
        self.taken_count = self.skipped.len();
        new
    }
}
