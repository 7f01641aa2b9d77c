//! Notes, by which an acquire that is sent again keeps its place in the queue.

use crate::time::clock::{self, Instant};
use std::num::NonZeroU64;
use std::sync::atomic::{AtomicU64, Ordering};
use ticketing_wire_codec::{Note, RequestId};

/// The clock of a broker's notes, in microseconds.
pub(crate) struct NoteClock {
    origin: Instant,
    first_last: AtomicU64,
}

impl NoteClock {
    pub(crate) fn new() -> Self {
        Self { origin: clock::now(), first_last: AtomicU64::new(0) }
    }

    /// Returns the time of a first sending. It is later than all before it.
    #[allow(deprecated, reason = "Rust 1.90 lacks `try_update`, the new name of `fetch_update`")]
    pub(crate) fn first(&self, now: Instant) -> NonZeroU64 {
        let now = self.microseconds(now);
        let after = |last: u64| now.max(last + 1);
        let advance = |last| Some(after(last));
        let (Ok(last) | Err(last)) =
            self.first_last.fetch_update(Ordering::Relaxed, Ordering::Relaxed, advance);
        NonZeroU64::new(after(last)).expect("more than the last")
    }

    /// Encodes the note for the acquire with the next id.
    pub(crate) fn note(
        &self,
        request_id: RequestId,
        first: NonZeroU64,
        now: Instant,
    ) -> [u8; Note::SIZE_BYTES] {
        // Ties can put first sendings ahead of the clock.
        let now = self.microseconds(now).max(self.first_last.load(Ordering::Relaxed));
        Note { request_id, first_microseconds: first, now_microseconds: now }.encode()
    }

    fn microseconds(&self, now: Instant) -> u64 {
        (now - self.origin).as_micros() as u64
    }
}
