//! Decides how a single server starts after its previous run: its tokens must exceed all earlier
//! ones, and it must grant nothing while old leases may still be running.
//!
//! Tokens start from the wall clock, and don't overtake it unless it is set back. So even a run
//! without a state file starts above all earlier tokens. If a crash has left the end of a reserved
//! block of tokens ahead of the clock, the run waits for the clock to catch up.

use super::single::Predecessor;
use crate::limits::{TOKEN_BLOCK_SIZE, TOKEN_LIMIT, TOKENS_PER_MILLISECOND, UNIX_MILLISECONDS_MIN};
use std::fmt;
use std::time::Duration;
use ticketing_engine::requests::Persisted;

/// The token floor and the initial wait of a single server's run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Start {
    /// All tokens of this run will be greater than this.
    pub(crate) token_floor: u64,
    /// How long to wait before the first grant.
    pub(crate) wait: Duration,
    /// How far the tokens will still be ahead of the clock after the wait, for example because the
    /// clock was set back.
    pub(crate) lead: Duration,
}

/// The system clock is implausible, and no state file records an upper bound for the tokens of
/// earlier runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockError {
    unix_seconds: u64,
}

impl fmt::Display for ClockError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the system clock is wrong ({} s since 1970), and fencing tokens are derived from it; \
             set the clock, and start the server only after time synchronisation",
            self.unix_seconds
        )
    }
}

impl std::error::Error for ClockError {}

impl Start {
    /// Computes the token floor and the initial wait. `unix_milliseconds` must not be in the
    /// future, and no earlier run may have used the same value.
    ///
    /// # Errors
    /// If the clock is needed and cannot be right.
    pub(crate) fn after(
        predecessor: Option<&Predecessor>,
        unix_milliseconds: u64,
    ) -> Result<Self, ClockError> {
        let token_of_clock = unix_milliseconds
            .checked_mul(TOKENS_PER_MILLISECOND)
            .filter(|token| *token < TOKEN_LIMIT && unix_milliseconds >= UNIX_MILLISECONDS_MIN);
        // 0 if no file records the previous run's tokens.
        let token_ceiling = predecessor.map_or(0, |known| known.persisted.token_ceiling);
        let token_of_clock = match token_of_clock {
            Some(token) => token,
            None if token_ceiling > 0 => 0,
            None => return Err(ClockError { unix_seconds: unix_milliseconds / 1_000 }),
        };

        let token_floor = token_ceiling.max(token_of_clock);
        let ahead = |count: u64| Duration::from_millis(count.div_ceil(TOKENS_PER_MILLISECOND));
        let lead = ahead(token_floor - token_of_clock);
        let lease_time_left = predecessor.map_or(Duration::ZERO, |known| known.lease_time_left);
        // If the clock was set back, the lead may be too large to wait out. Waiting for one block
        // of tokens is enough to keep the lead from growing with every crash.
        let wait = lease_time_left.max(lead.min(ahead(TOKEN_BLOCK_SIZE)));
        Ok(Self { token_floor, wait, lead: lead.saturating_sub(wait) })
    }

    /// The limits to record before the first grant.
    pub(crate) fn persisted(&self, predecessor: Option<&Predecessor>) -> Persisted {
        let lease_seconds_max = predecessor.map_or(0, |known| known.persisted.lease_seconds_max);
        Persisted { lease_seconds_max, token_ceiling: self.token_floor + TOKEN_BLOCK_SIZE }
    }
}
