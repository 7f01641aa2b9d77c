//! Queue position hints, which let a resent acquire keep its place in the queue.

use crate::time::clock::{self, Instant};
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicU64, Ordering};
use ticketing_wire_codec::{QueueHint, RequestId};

/// Provides the timestamps for queue position hints, in microseconds since the broker started.
pub(crate) struct HintClock {
    origin: Instant,
    first_last: AtomicU64,
}

impl HintClock {
    pub(crate) fn new() -> Self {
        Self { origin: clock::now(), first_last: AtomicU64::new(0) }
    }

    /// Returns the timestamp for an acquire that is being sent for the first time. The timestamps
    /// are strictly increasing.
    pub(crate) fn first(&self, now: Instant) -> NonZeroU64 {
        let now = self.microseconds(now);
        let after = |last: u64| now.max(last + 1);
        let last = self.first_last.update(Ordering::Relaxed, Ordering::Relaxed, after);
        NonZeroU64::new(after(last)).expect("more than the last")
    }

    /// Encodes a queue position hint. It applies to the acquire whose id is `request_id + 1`.
    pub(crate) fn hint(
        &self,
        request_id: RequestId,
        first: NonZeroU64,
        now: Instant,
    ) -> [u8; QueueHint::SIZE_BYTES] {
        // `Self::first` breaks ties by adding 1 µs, so its timestamps can be ahead of the clock.
        // The hint's current time must not be earlier than they are.
        let now = self.microseconds(now).max(self.first_last.load(Ordering::Relaxed));
        QueueHint { request_id, first_microseconds: first, now_microseconds: now }.encode()
    }

    fn microseconds(&self, now: Instant) -> u64 {
        (now - self.origin).as_micros() as u64
    }
}
