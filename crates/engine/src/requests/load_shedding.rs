//! Frees memory by ending the sessions that use the most of it for unread replies and incomplete
//! requests.

use super::locks::Locks;
use super::{EndReason, Engine};
use crate::limits::{RELIEF_PAUSE, UNWRITTEN_SIZE_BYTES_MAX};
use std::cmp::Reverse;
use ticketing_lock_core::{Instant, SessionId};

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<L: Locks> Engine<L> {
    /// Sets how much more memory the locks may use. Unlimited until the first call.
    #[inline]
    pub fn set_memory_left(&mut self, bytes: usize) {
        self.locks.set_memory_left(bytes);
    }

    /// Takes one short step towards freeing the memory left over from ended locks. At least half
    /// of the lock table, and at least 1 MiB, must be unused: for a few seconds, unless the table
    /// is larger than the free memory, `bytes_left`. Returns whether it did any work, in which case
    /// it should be called again soon.
    pub fn shrink_step(&mut self, bytes_left: usize, now: Instant) -> bool {
        let has_moved = self.locks.shrink(bytes_left, now);
        if has_moved {
            self.sessions.clients.reset_search();
        }
        has_moved
    }

    /// Records whether the session's connection is buffering a large, incomplete TLS record. That
    /// counts as an incomplete frame, so the rest must arrive before the frame deadline.
    pub fn set_large_part(&mut self, session: SessionId, has_large_part: bool, now: Instant) {
        let state = self.sessions.get(session);
        state.has_large_part = has_large_part;
        let is_serving = state.ending.is_none();
        if has_large_part && is_serving && !self.sessions.is_frame_timed(session) {
            self.sessions.set_frame_begun(session, Some(now));
        }
    }

    /// Ends the sessions with the most unread replies or incomplete input, until their estimated
    /// memory makes up for `excess_bytes`. Sessions with no write backlog and little buffered data
    /// are spared. Does nothing if the previous round was only a few milliseconds ago.
    pub fn relieve(&mut self, excess_bytes: usize, now: Instant) {
        // The sessions ended in the previous round may still be freeing their memory.
        if now < self.next_shedding_at {
            return;
        }
        let pause = RELIEF_PAUSE.as_nanos() as u64;
        self.next_shedding_at = Instant::from_nanos(now.as_nanos() + pause);

        let mut behind: Vec<_> = self.sessions.unread_sizes().collect();
        behind.retain(|(size, _)| *size >= UNWRITTEN_SIZE_BYTES_MAX);
        behind.sort_unstable_by_key(|(size, session)| (Reverse(*size), *session));

        let mut freed = 0;
        for (size, session) in behind {
            if freed >= excess_bytes {
                break;
            }
            freed += size;
            self.end(session, EndReason::Memory, now);
        }
    }
}
