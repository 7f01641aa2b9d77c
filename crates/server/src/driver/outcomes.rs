//! Counts handshake results, connections ended by the server, and refused requests. Each kind of
//! refusal is logged within a second and then at a limited rate, with a count, an example and the
//! remedy. So the log explains the errors that clients see, but clients can't fill a disk with it.

use super::Shared;
use super::engines::either;
use super::most_connections::MostConnections;
use super::most_keys::waiters_advice;
use super::warning_limit::WarningLimit;
use crate::limits::{REFUSAL_LOG_PAUSE, REFUSAL_LOOK_PAUSE};
use crate::log_targets;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use ticketing_auth::visible;
use ticketing_engine::requests::access::logins::ForeignKeys;
use ticketing_engine::requests::{BusyCount, BusyLimit};
use ticketing_lock_core::Instant;
use tracing::warn;

/// What happened to a connection or a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    BusyKeys,
    BusyMemory,
    BusyRequests,
    BusyWaiters,
    EndedUnreadReplies,
    EndedFrameTime,
    EndedMemory,
    EndedSilent,
    EndedTokenRemoved,
    EndedViolation,
    ForeignKey,
    HandshakeAccepted,
    HandshakeApplication,
    HandshakeCertificate,
    HandshakeDisconnected,
    HandshakeDisplaced,
    HandshakeMemory,
    HandshakeTime,
    HandshakeTls,
    HandshakeToken,
    HandshakeTooMany,
}

impl Outcome {
    pub(crate) const ALL: [Self; 21] = [
        Self::BusyKeys,
        Self::BusyMemory,
        Self::BusyRequests,
        Self::BusyWaiters,
        Self::EndedUnreadReplies,
        Self::EndedFrameTime,
        Self::EndedMemory,
        Self::EndedSilent,
        Self::EndedTokenRemoved,
        Self::EndedViolation,
        Self::ForeignKey,
        Self::HandshakeAccepted,
        Self::HandshakeApplication,
        Self::HandshakeCertificate,
        Self::HandshakeDisconnected,
        Self::HandshakeDisplaced,
        Self::HandshakeMemory,
        Self::HandshakeTime,
        Self::HandshakeTls,
        Self::HandshakeToken,
        Self::HandshakeTooMany,
    ];

    /// The name of this outcome's counter in the status.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::BusyKeys => "busy_keys",
            Self::BusyMemory => "busy_memory",
            Self::BusyRequests => "busy_requests",
            Self::BusyWaiters => "busy_waiters",
            Self::EndedUnreadReplies => "ended_unread_replies",
            Self::EndedFrameTime => "ended_incomplete_request",
            Self::EndedMemory => "ended_for_memory",
            Self::EndedSilent => "ended_silent_at_limit",
            Self::EndedTokenRemoved => "ended_token_removed",
            Self::EndedViolation => "ended_violation",
            Self::ForeignKey => "foreign_key",
            Self::HandshakeAccepted => "handshake_accepted",
            Self::HandshakeApplication => "handshake_application_limit",
            Self::HandshakeCertificate => "handshake_certificate_refused",
            Self::HandshakeDisconnected => "handshake_disconnected",
            Self::HandshakeDisplaced => "handshake_displaced",
            Self::HandshakeMemory => "handshake_no_memory",
            Self::HandshakeTime => "handshake_timed_out",
            Self::HandshakeTls => "handshake_tls_failed",
            Self::HandshakeToken => "handshake_wrong_token",
            Self::HandshakeTooMany => "handshake_too_many_connections",
        }
    }

    /// A short description for the live page. `None` for outcomes that are normal.
    pub(crate) const fn summary(self) -> Option<&'static str> {
        Some(match self {
            Self::BusyKeys => "acquires refused at TICKETING_MAX_KEYS",
            Self::BusyMemory => "acquires refused for lack of memory",
            Self::BusyRequests => "acquires refused at TICKETING_MAX_IN_FLIGHT",
            Self::BusyWaiters => "acquires refused at TICKETING_MAX_WAITERS_PER_KEY",
            Self::EndedUnreadReplies => "connections ended: replies were not read",
            Self::EndedFrameTime => "connections ended: a request was not completed",
            Self::EndedMemory => "connections ended for lack of memory",
            Self::EndedSilent => "connections ended: unresponsive, and their places were needed",
            Self::EndedViolation => "connections ended: the protocol was violated",
            Self::EndedTokenRemoved => "connections ended: their token was removed",
            Self::ForeignKey => "requests refused: the application may not use the key",
            Self::HandshakeAccepted | Self::HandshakeDisconnected => return None,
            Self::HandshakeApplication => "connections refused at an application's limit",
            Self::HandshakeCertificate => "connections failed: the certificate was not accepted",
            Self::HandshakeDisplaced => "connections refused: too many handshakes at once",
            Self::HandshakeMemory => "connections refused for lack of memory",
            Self::HandshakeTime => "connections refused: the handshake took too long",
            Self::HandshakeTls => "connections refused: the TLS handshake failed",
            Self::HandshakeToken => "connections refused: wrong token, fingerprint or TLS setting",
            Self::HandshakeTooMany => "connections refused at TICKETING_MAX_CONNECTIONS",
        })
    }
}

impl From<BusyLimit> for Outcome {
    fn from(limit: BusyLimit) -> Self {
        match limit {
            BusyLimit::Keys => Self::BusyKeys,
            BusyLimit::Memory => Self::BusyMemory,
            BusyLimit::Requests => Self::BusyRequests,
            BusyLimit::Waiters => Self::BusyWaiters,
        }
    }
}

/// How many times each outcome has occurred since the server started.
#[derive(Debug, Default)]
pub(crate) struct Outcomes([Tally; Outcome::ALL.len()]);

#[derive(Debug, Default)]
struct Tally {
    count: AtomicU64,
    /// An occurrence of this outcome to show in its next log line.
    example: Mutex<Option<Example>>,
}

#[derive(Debug)]
struct Example {
    peer: Option<SocketAddr>,
    reason: String,
}

impl Outcomes {
    /// Counts an outcome that is not worth a log line.
    pub(crate) fn count(&self, outcome: Outcome) {
        self.0[outcome as usize].count.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a refusal. `reason` says what happened and what to do.
    pub(crate) fn refuse(
        &self,
        outcome: Outcome,
        peer: Option<SocketAddr>,
        reason: &dyn fmt::Display,
    ) {
        self.count(outcome);
        self.0[outcome as usize].set_example(peer, reason);
    }

    /// Copies a total that the engine has counted, and records an example if the total has grown.
    fn set(
        &self,
        outcome: Outcome,
        count: u64,
        peer: Option<SocketAddr>,
        reason: &dyn fmt::Display,
    ) {
        let tally = &self.0[outcome as usize];
        if tally.count.fetch_max(count, Ordering::Relaxed) < count {
            tally.set_example(peer, reason);
        }
    }

    /// Returns each outcome with its count so far.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (Outcome, u64)> + '_ {
        let count = |outcome: Outcome| self.0[outcome as usize].count.load(Ordering::Relaxed);
        Outcome::ALL.into_iter().map(move |outcome| (outcome, count(outcome)))
    }
}

impl Tally {
    fn set_example(&self, peer: Option<SocketAddr>, reason: &dyn fmt::Display) {
        let mut example = self.example.lock().unwrap_or_else(PoisonError::into_inner);
        // Formatting the reason is the expensive part, so do it only once per log line.
        example.get_or_insert_with(|| Example { peer, reason: reason.to_string() });
    }

    fn take_example(&self) -> Option<Example> {
        self.example.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// An outcome's rate limit, and its count when it was last logged.
#[derive(Debug, Default)]
struct Logged {
    limit: WarningLimit,
    count: u64,
}

impl Logged {
    /// Returns the number of occurrences since the last log line, and marks them as logged. `None`
    /// if there are none, or if it is too early to log again.
    fn due(&mut self, count: u64, now: Instant) -> Option<u64> {
        let is_due = count != self.count && self.limit.allows(now, REFUSAL_LOG_PAUSE);
        is_due.then(|| count - std::mem::replace(&mut self.count, count))
    }
}

/// Logs refusals for ever.
pub(crate) async fn log_refusals(shared: Arc<Shared>) {
    let mut logged = Outcome::ALL.map(|_| Logged::default());
    loop {
        tokio::time::sleep(REFUSAL_LOOK_PAUSE).await;
        update_outcomes(&shared);
        let now = shared.now();

        for (outcome, total) in shared.outcomes.counts() {
            let Some(count) = logged[outcome as usize].due(total, now) else { continue };
            let Some(example) = shared.outcomes.0[outcome as usize].take_example() else {
                continue;
            };

            let Example { peer, mut reason } = example;
            if outcome == Outcome::HandshakeTooMany
                && let Some(most) = MostConnections::find(&shared).await
            {
                reason = format!("{reason}; {most}");
            }
            let peer = peer.map_or("disconnected".into(), |peer| peer.to_string());
            warn!(target: log_targets::OUTCOMES, count, peer, "{}: {reason}", subject(outcome));
        }
    }
}

const fn subject(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::BusyKeys | Outcome::BusyMemory | Outcome::BusyRequests | Outcome::BusyWaiters => {
            "answered Busy"
        }
        Outcome::EndedUnreadReplies
        | Outcome::EndedFrameTime
        | Outcome::EndedMemory
        | Outcome::EndedSilent
        | Outcome::EndedTokenRemoved
        | Outcome::EndedViolation => "connection ended",
        Outcome::ForeignKey => "request refused",
        _ => "connection refused",
    }
}

/// Copies the engine's counts of refused requests into `outcomes`.
pub(crate) fn update_outcomes(shared: &Shared) {
    let busy = shared.counters().busy;
    for limit in BusyLimit::ALL {
        let BusyCount { count, last } = busy.get(limit);
        let peer = last.and_then(|session| shared.peer(session));
        match waiters_advice(shared, limit) {
            Some(advice) => shared.outcomes.set(limit.into(), count, peer, &advice),
            None => shared.outcomes.set(limit.into(), count, peer, &limit),
        }
    }

    let ForeignKeys { count, last, key } =
        either!(&shared.lock().engine, |engine| engine.foreign_keys().clone());
    if let Some((session, rights)) = last {
        let reason = format!(
            "application {} may not use the key {}; correct the key, or add a matching prefix \
             for the application in TICKETING_RIGHTS_FILE",
            rights.name(),
            visible(key)
        );
        shared.outcomes.set(Outcome::ForeignKey, count, shared.peer(session), &reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outcome_is_logged_at_once_and_then_once_per_period() {
        let at = |seconds: u64| Instant::from_nanos(seconds * 1_000_000_000);
        let period = REFUSAL_LOG_PAUSE.as_secs();
        let mut logged = Logged::default();
        assert_eq!(logged.due(0, at(1)), None);
        assert_eq!(logged.due(3, at(2)), Some(3));
        assert_eq!(logged.due(2_000, at(3)), None);
        assert_eq!(logged.due(2_000, at(2 + period)), Some(1_997));
        assert_eq!(logged.due(2_000, at(9 * period)), None);
        assert_eq!(logged.due(2_001, at(9 * period)), Some(1));
    }

    #[test]
    fn outcomes_are_indexed_by_their_position() {
        assert!(Outcome::ALL.iter().enumerate().all(|(at, outcome)| *outcome as usize == at));
    }
}
