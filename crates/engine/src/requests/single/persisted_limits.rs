//! Tracks the limits on leases and fencing tokens that a single server has recorded in its state
//! directory, and decides when to write new ones.
//!
//! The lease limit is raised before a longer lease is granted, and lowered when no lease that long
//! has been used for a while. Tokens are reserved in blocks.

use crate::limits::{LEASE_MEMORY_TIME, LEASE_REVIEW_PAUSE, TOKEN_BLOCK_SIZE, TOKEN_MARGIN};
use crate::requests::locks::Admission;
use ticketing_lock_core::Instant;
use ticketing_wire_codec::ErrorCode;

/// Limits recorded in the state directory. After a crash, the next process can rely on no surviving
/// grant exceeding them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Persisted {
    /// The longest lease that may be granted.
    pub lease_seconds_max: u8,
    /// The largest token that may be granted.
    pub token_ceiling: u64,
}

/// Whether the state directory can be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Writing fails or takes too long. Requests that exceed the recorded limits are answered
    /// `NotActive`.
    Failing,
    /// These limits are recorded. Requests that exceed them wait.
    Written(Persisted),
}

impl Persisted {
    /// The limits without a state directory.
    pub const UNLIMITED: Self = Self { lease_seconds_max: u8::MAX, token_ceiling: u64::MAX };
}

/// The limits recorded in the state directory, and the recent usage that decides when to change
/// them.
#[derive(Debug)]
pub(crate) struct PersistedLimits {
    /// No grant exceeds these limits. The limits on disk are at least as high.
    persisted: Persisted,
    is_writing_failing: bool,
    /// The longest lease among the requests that needed higher limits. Reset by [`Self::review`].
    lease_seconds_wanted: u8,
    /// Whether the lease limit has been lowered in memory, but not yet on disk.
    is_lowered: bool,
    /// For each lease length in seconds, the time until which it counts as in use. That is
    /// [`LEASE_MEMORY_TIME`] after the last moment at which a request for it could be granted.
    used_until: Box<[Instant; 256]>,
    next_review: Instant,
}

impl PersistedLimits {
    /// The lease limit is not lowered before `active_from`, because leases granted by the previous
    /// process may run until then.
    pub(crate) fn new(persisted: Persisted, active_from: Instant) -> Self {
        Self {
            persisted,
            is_writing_failing: false,
            lease_seconds_wanted: 0,
            is_lowered: false,
            used_until: Box::new([Instant::from_nanos(0); 256]),
            next_review: active_from,
        }
    }

    /// Whether there is a state directory.
    #[inline]
    pub(crate) fn is_limited(&self) -> bool {
        self.persisted.token_ceiling != u64::MAX
    }

    #[inline]
    pub(crate) fn covers(&self, lease_seconds: u8, token_last: u64) -> bool {
        lease_seconds <= self.persisted.lease_seconds_max && self.has_tokens(token_last)
    }

    /// Handles a request that exceeds the limits: records its lease, so that the next write to the
    /// state directory covers it. The request must wait for that write, or is refused if writes are
    /// failing.
    pub(crate) fn want(&mut self, lease_seconds: u8) -> Admission {
        // The limit is raised even if this request is refused, so that later ones succeed.
        self.lease_seconds_wanted = self.lease_seconds_wanted.max(lease_seconds);
        if self.is_writing_failing {
            Admission::Never(ErrorCode::NotActive)
        } else {
            Admission::Later
        }
    }

    /// The limits to record in the state directory next, or `None` if no write is needed.
    pub(crate) fn wanted(&self, token_last: u64) -> Option<Persisted> {
        let Persisted { lease_seconds_max, token_ceiling } = self.persisted;
        let is_token_short = token_last >= token_ceiling.saturating_sub(TOKEN_BLOCK_SIZE / 2);
        let is_lease_short = self.lease_seconds_wanted > lease_seconds_max;
        let is_outdated = self.is_lowered || self.is_writing_failing;
        (self.is_limited() && (is_token_short || is_lease_short || is_outdated)).then(|| {
            Persisted {
                lease_seconds_max: self.lease_seconds_wanted.max(lease_seconds_max),
                token_ceiling: token_last.saturating_add(TOKEN_BLOCK_SIZE),
            }
        })
    }

    pub(crate) fn set_durability(&mut self, durability: Durability) {
        self.is_writing_failing = durability == Durability::Failing;
        if let Durability::Written(persisted) = durability {
            self.persisted = persisted;
            self.is_lowered = false;
        }
    }

    /// The longest lease, in seconds, that can still be granted while writes are failing, or 0 if
    /// nothing can be granted. `None` if writes are not failing.
    pub(crate) fn lease_limit(&self, token_last: u64) -> Option<u8> {
        let has_tokens = self.has_tokens(token_last);
        let limit = if has_tokens { self.persisted.lease_seconds_max } else { 0 };
        self.is_writing_failing.then_some(limit)
    }

    /// The limits to save on a clean shutdown, with the token ceiling lowered to the last token.
    pub(crate) fn last(&self, token_last: u64) -> Persisted {
        Persisted { token_ceiling: token_last, ..self.persisted }
    }

    /// Marks the lease length of a granted or queued request as in use.
    #[inline]
    pub(crate) fn record_use(&mut self, wait_seconds: u8, lease_seconds: u8, now: Instant) {
        let until = now.after_seconds(wait_seconds).after(LEASE_MEMORY_TIME);
        let used_until = &mut self.used_until[usize::from(lease_seconds)];
        *used_until = until.max(*used_until);
    }

    /// The longest lease, in seconds, that still counts as recently used.
    pub(crate) fn used_lately(&self, now: Instant) -> u8 {
        self.used_until.iter().rposition(|until| *until > now).unwrap_or(0) as u8
    }

    /// Lowers the lease limit if no lease that long was used recently. `longest_lease` returns the
    /// longest lease among the current grants. The lower limit is enforced at once, so it is safe
    /// to write it to disk later.
    pub(crate) fn review(&mut self, longest_lease: impl FnOnce() -> u8, now: Instant) {
        let is_waited_for = self.lease_seconds_wanted > self.persisted.lease_seconds_max;
        if now < self.next_review || !self.is_limited() || is_waited_for {
            return;
        }
        self.next_review = now.after(LEASE_REVIEW_PAUSE);
        // Keep covering requests that have waited for the disk, as they may not have run yet.
        let wanted = std::mem::take(&mut self.lease_seconds_wanted);
        let needed = longest_lease().max(self.used_lately(now)).max(wanted);
        if needed < self.persisted.lease_seconds_max {
            self.persisted.lease_seconds_max = needed;
            self.is_lowered = true;
        }
    }

    fn has_tokens(&self, token_last: u64) -> bool {
        token_last < self.persisted.token_ceiling.saturating_sub(TOKEN_MARGIN)
    }
}
