//! The place of each acquire in line: its *since*, from the clock and the notes of its session.
//! Protocol, "Keep a place in line".

use crate::limits::{HINT_OFFSET_KEEP_TIME, QUEUE_CLOCK_ORIGIN_MICROSECONDS};
use std::num::NonZeroU64;
use ticketing_lock_core::Instant;
use ticketing_wire_codec::{Note, RequestId};

const MICROSECOND_NANOSECONDS: u64 = 1_000;

/// The engine's time in microseconds, from an origin before any wait began. It never goes back,
/// although threads read their time before they take the engine's lock.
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

/// What the notes of one session have said.
#[derive(Debug, Default)]
pub(crate) struct QueueHints {
    /// The id of the acquire that the last note is about, until that acquire is done.
    request_id: Option<RequestId>,
    /// When that acquire was first sent, on the client's clock.
    first: u64,
    /// The queue clock and the client's clock at the same moment, but for the delay of a note.
    queue_time: u64,
    client_time: u64,
    /// Until then, notes leave those two alone. Otherwise calls of one client would swap whenever
    /// their notes had different delays.
    kept_until: Instant,
}

impl QueueHints {
    pub(crate) fn add(&mut self, note: Note, clock: &mut QueueClock, now: Instant) {
        self.request_id = RequestId::new(note.request_id.get().wrapping_add(1));
        self.first = note.first_microseconds.get();
        if now >= self.kept_until {
            self.queue_time = clock.read(now);
            self.client_time = note.now_microseconds;
        }
    }

    /// Returns when the acquire with this id was first sent, if the last note says so, and forgets
    /// that.
    #[inline]
    pub(crate) fn take(&mut self, request_id: RequestId) -> Option<NonZeroU64> {
        self.request_id.take_if(|hinted| *hinted == request_id).and(NonZeroU64::new(self.first))
    }

    /// Undoes [`Self::take`] for an acquire that has to wait until it is executed.
    pub(crate) const fn put_back(&mut self, request_id: RequestId) {
        self.request_id = Some(request_id);
    }

    /// Returns the since of a noted acquire that is executed now.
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
