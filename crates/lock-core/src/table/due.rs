//! Expired leases and waits: applied directly, or returned to be replicated first.

use crate::command::EventSink;
use crate::store::node::{Node, State};
use crate::table::{Due, LockTable};
use crate::time::Instant;

impl LockTable {
    /// Returns when to call [`LockTable::apply_due`] or [`LockTable::poll_due`] next, or `None` if
    /// nothing is pending. May be earlier than the first deadline, never later; that call then
    /// makes it exact.
    pub fn next_deadline(&self) -> Option<Instant> {
        self.timers.next_deadline()
    }

    /// Ends at most `count_max` requests whose time is up, in order of
    /// their deadlines, and returns how many it ended. For a table that is not replicated.
    pub fn apply_due(
        &mut self,
        now: Instant,
        count_max: usize,
        events: &mut impl EventSink,
    ) -> usize {
        self.advance_clock(now);
        for count in 0..count_max {
            let Some(request) = self.timers.due(self.clock) else {
                return count;
            };
            if self.nodes.get(request).state == State::Holding {
                self.expire_grant(request, events);
            } else {
                self.time_out_waiter(request, events);
            }
        }
        count_max
    }

    /// Returns the next request whose time is up, for a caller that has to replicate the command
    /// first. Returns each request once; [`LockTable::rearm_due`] makes it due again.
    pub fn poll_due(&mut self, now: Instant) -> Option<Due<'_>> {
        self.advance_clock(now);
        let request = self.timers.due(self.clock)?;
        self.timers.mark_polled(&self.nodes, request);
        let Node { number, .. } = *self.nodes.get(request);
        Some(if self.nodes.get(request).state == State::Holding {
            let key = self.keys.bytes(self.first_key(request));
            match self.hold(request) {
                Some(hold) => Due::Hold { token: number, key, renewal_count: hold.renewal_count() },
                None => Due::Lease { token: number, key },
            }
        } else {
            Due::Wait { arrival: number }
        })
    }

    /// Makes every request due again that [`LockTable::poll_due`] returned and no command has
    /// ended, because the proposal may have been lost.
    pub fn rearm_due(&mut self) {
        self.timers.rearm(&self.nodes);
    }
}
