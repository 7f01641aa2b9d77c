//! What the judge has seen of one key: it never has two holders, its tokens grow, and it is not
//! free for long while clients wait.

use crate::clock;
use crate::delay;
use crate::failure::{Check, fail, hex};
use crate::limits::DELAY_COUNT_MAX;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A lock that a client has reported.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grant {
    pub(super) token: u64,
    /// The client relies on the lock until then. The driver's line may have been read late, so this
    /// is earlier by the delays of this machine.
    pub(super) valid_before: Instant,
}

pub(super) struct Key {
    label: String,
    /// The key itself, in hex.
    pub(super) name: String,
    /// How long each holder keeps it.
    pub(super) hold: Duration,
    pub(super) lease_seconds: u32,
    is_over: AtomicBool,
    state: Mutex<KeyState>,
}

struct KeyState {
    /// The last holder, until it has released the lock.
    holder: Option<(String, Grant)>,
    token: u64,
    grant_count: usize,
    free_since: Instant,
    longest_gap: Duration,
    /// The longest gap without the delays of this machine.
    longest_excusable: Duration,
}

impl Key {
    pub(super) fn new(label: &str, hold: Duration, lease_seconds: u32) -> Self {
        let state = KeyState {
            holder: None,
            token: 0,
            grant_count: 0,
            free_since: clock::now(),
            longest_gap: Duration::ZERO,
            longest_excusable: Duration::ZERO,
        };
        Self {
            label: label.to_owned(),
            name: hex(label.as_bytes()),
            hold,
            lease_seconds,
            is_over: AtomicBool::new(false),
            state: Mutex::new(state),
        }
    }

    /// Tells the callers to stop.
    pub(super) fn end(&self) {
        self.is_over.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    fn state(&self) -> MutexGuard<'_, KeyState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Called when a client asks for a free key that no other client has wanted.
    pub(super) fn want(&self) {
        self.state().free_since = clock::now();
    }

    /// Called after a grant.
    pub(super) fn enter(&self, client: &str, grant: Grant) -> Check {
        let now = clock::now();
        if now >= grant.valid_before {
            // This machine was so slow that the lease has ended. The next holder may be known.
            return Ok(());
        }
        let mut state = self.state();
        if let Some((holder, held)) = state.holder.take() {
            if now < held.valid_before {
                let expected = format!("{}: {client} as the only holder", self.label);
                return fail(expected, format!("{holder} holds it too"));
            }
            state.free_since = held.valid_before;
        }
        if grant.token <= state.token {
            let expected = format!("{}: {client}: a token above {}", self.label, state.token);
            return fail(expected, grant.token.to_string());
        }
        let gap = now.saturating_duration_since(state.free_since);
        let delay = delay::worst_since(state.free_since) * DELAY_COUNT_MAX;
        state.longest_gap = state.longest_gap.max(gap);
        state.longest_excusable = state.longest_excusable.max(gap.saturating_sub(delay));
        state.holder = Some((client.to_owned(), grant));
        state.token = grant.token;
        state.grant_count += 1;
        Ok(())
    }

    /// Called before the release.
    pub(super) fn leave(&self, grant: Grant) {
        let mut state = self.state();
        if state.token == grant.token {
            state.holder = None;
            state.free_since = clock::now().min(grant.valid_before);
        }
    }

    /// Fails if the key was free for longer.
    pub(super) fn figures(&self, free_max: Duration) -> Check<String> {
        let KeyState { grant_count, longest_gap, longest_excusable, .. } = *self.state();
        let label = &self.label;
        let figures = format!("{label}: {grant_count} grants, free for {longest_gap:.1?} at most");
        if longest_excusable > free_max {
            fail(format!("free for {free_max:.0?} at most"), figures)
        } else {
            Ok(figures)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEASE: Duration = Duration::from_secs(60);

    fn key() -> Key {
        Key::new("k", Duration::ZERO, 60)
    }

    fn grant(token: u64) -> Grant {
        Grant { token, valid_before: clock::now() + LEASE }
    }

    #[test]
    fn a_second_holder_is_a_failure() {
        let key = key();
        assert_eq!(key.name, "6b");
        key.enter("a", grant(1)).expect("free");
        let failure = key.enter("b", grant(2)).expect_err("held");
        assert_eq!(failure.seen, "a holds it too");
    }

    #[test]
    fn tokens_must_grow() {
        let key = key();
        let first = grant(2);
        key.enter("a", first).expect("free");
        key.leave(first);
        assert_eq!(key.enter("b", grant(2)).expect_err("the same token").seen, "2");
    }

    #[test]
    fn a_lease_that_has_ended_is_no_hold() {
        let key = key();
        let late = Grant { token: 2, valid_before: clock::now() };
        key.enter("slow", late).expect("ignored");
        let current = grant(1);
        key.enter("a", current).expect("free");
        key.leave(late);
        assert!(key.enter("b", grant(2)).is_err(), "only the holder ends its hold");
    }

    #[test]
    fn a_key_may_be_free_for_a_limited_time() {
        let key = key();
        key.state().free_since -= LEASE;
        key.enter("a", grant(1)).expect("free");
        assert!(key.figures(LEASE).is_err());
        assert!(key.figures(LEASE * 2).is_ok());
    }
}
