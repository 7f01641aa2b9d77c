//! Finds the waiters of frozen processes, which would each block their key for a whole lease.
//!
//! A client that probes counts a lease from its last answered request. So it cannot use a grant if
//! its connection has been silent for longer than that lease. Such a waiter is *skipped* when its
//! turn comes: it is answered `NotActive`, and its grant is taken back. That is decided before the
//! reply is queued, so no client ever sees the token.

use crate::limits::{
    FROZEN_SILENCE_MIN, SERVER_STALL_TIME_MIN, SKIP_LOG_COUNT_MAX, SKIP_LOG_PERIOD,
};
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};

/// How long a connection has sent nothing, and whether that means anything.
#[derive(Debug, Default)]
pub(crate) struct Silence {
    /// When the server last read from the connection, or last kept it waiting.
    since: Instant,
    /// Set by the first probe that the server carries out.
    has_probed: bool,
    /// Set by the client's name. The clients that send one also probe, but only after a wait of a
    /// second, which a busy key may never cause.
    has_name: bool,
    /// When the newest of its expired locks was granted.
    expired_grant_at: Option<Instant>,
}

impl Silence {
    #[inline]
    pub(crate) const fn restart(&mut self, now: Instant) {
        self.since = now;
    }

    pub(crate) const fn note_probe(&mut self) {
        self.has_probed = true;
    }

    pub(crate) const fn record_name(&mut self) {
        self.has_name = true;
    }

    /// Notes that a lock of the connection expires now, so long after its grant.
    pub(crate) fn note_expiry(&mut self, held: Duration, now: Instant) {
        let granted_at = now.as_nanos().saturating_sub(held.as_nanos() as u64);
        self.expired_grant_at = self.expired_grant_at.max(Some(Instant::from_nanos(granted_at)));
    }

    /// Returns the length of the silence, if the client could not use a grant with this lease.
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

/// Since when the server has run without a stall.
#[derive(Debug, Default)]
pub(crate) struct Uptime {
    since: Instant,
    ticked_at: Instant,
}

impl Uptime {
    pub(crate) fn tick(&mut self, now: Instant) {
        *self = Self { since: self.runs_since(now), ticked_at: now };
    }

    /// After a stall, a grant may come before the first tick.
    fn runs_since(&self, now: Instant) -> Instant {
        if self.ticked_at.until(now) >= SERVER_STALL_TIME_MIN { now } else { self.since }
    }
}

/// Chooses the skipped connections that are logged.
#[derive(Debug, Default)]
pub(crate) struct SkipLog {
    /// Those of this period, each with its silence.
    skipped: Vec<(SessionId, Duration)>,
    /// So many of them have been taken.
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

    /// Takes what is new, and begins the next period if it is time.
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
