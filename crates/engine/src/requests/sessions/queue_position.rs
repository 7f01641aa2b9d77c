//! Computes each acquire's enqueue time (the protocol's `since`) from the clock and the session's
//! queue position hints. See "Keep a place in line" in the client protocol.

use crate::limits::{HINT_OFFSET_KEEP_TIME, QUEUE_CLOCK_ORIGIN_MICROSECONDS};
use std::num::NonZeroU64;
use ticketing_lock_core::Instant;
use ticketing_wire_codec::{QueueHint, RequestId};

const MICROSECOND_NANOSECONDS: u64 = 1_000;

/// The clock for enqueue times, in microseconds from an origin before any wait began. It never goes
/// backwards, even if a caller passes an older `now`.
#[derive(Debug, Default)]
pub(crate) struct QueueClock {
    latest: Instant,
}

impl QueueClock {
    #[inline]
    pub(crate) fn read(&mut self, now: Instant) -> u64 {
        self.latest = self.latest.max(now);
        QUEUE_CLOCK_ORIGIN_MICROSECONDS + self.latest.as_nanos() / MICROSECOND_NANOSECONDS
    }
}

/// A session's latest queue position hint, and the offset between its client's clock and ours.
#[derive(Debug, Default)]
pub(crate) struct QueueHints {
    /// The id of the acquire that the latest hint applies to. `None` once the hint has been used.
    request_id: Option<RequestId>,
    /// When the hinted acquire was first sent, in microseconds on the client's clock.
    first: u64,
    /// The queue clock's time when a hint sent at `client_time` arrived. The difference between the
    /// two is the clock offset, plus the hint's network delay.
    queue_time: u64,
    client_time: u64,
    /// Until this time, new hints don't update the clock offset. Otherwise a client's requests
    /// could swap queue positions because their hints had different delays.
    kept_until: Instant,
}

impl QueueHints {
    pub(crate) fn add(&mut self, hint: QueueHint, clock: &mut QueueClock, now: Instant) {
        self.request_id = RequestId::new(hint.request_id.get().wrapping_add(1));
        self.first = hint.first_microseconds.get();
        if now >= self.kept_until {
            self.queue_time = clock.read(now);
            self.client_time = hint.now_microseconds;
        }
    }

    /// Consumes the latest hint if it applies to `request_id`, and returns when that acquire was
    /// first sent, on the client's clock.
    #[inline]
    pub(crate) fn take(&mut self, request_id: RequestId) -> Option<NonZeroU64> {
        self.request_id.take_if(|hinted| *hinted == request_id).and(NonZeroU64::new(self.first))
    }

    /// Undoes [`Self::take`] for an acquire that has stalled and will be retried.
    pub(crate) const fn put_back(&mut self, request_id: RequestId) {
        self.request_id = Some(request_id);
    }

    /// Converts `first`, the client's time of first sending an acquire, to the queue clock, capped
    /// at the current time. Also keeps the clock offset fixed for [`HINT_OFFSET_KEEP_TIME`].
    pub(crate) fn enqueue_time(
        &mut self,
        first: NonZeroU64,
        clock: &mut QueueClock,
        now: Instant,
    ) -> u64 {
        self.kept_until = now.after(HINT_OFFSET_KEEP_TIME);
        let offset = i128::from(self.queue_time) - i128::from(self.client_time);
        (i128::from(first.get()) + offset).clamp(1, clock.read(now).into()) as u64
    }
}
