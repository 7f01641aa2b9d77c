//! A node without peers: the durable single server.
//!
//! This node is the leader for as long as it runs. Its clients therefore never get `Indeterminate`,
//! `Leader`, `Moved` or `NoLeader`, which they don't expect from a single server.

use super::Node;
use super::process::Service;
use crate::cluster::log::old_leases::{OldLeases, end_wait};
use crate::requests::sessions::Sessions;
use crate::requests::{FinalState, Persisted};
use std::time::Duration;
use ticketing_lock_core::Instant;

impl Node {
    pub(super) fn watch_disk(&mut self, sessions: &mut Sessions, now: Instant) {
        let is_overdue =
            self.process.journal.as_ref().is_some_and(|journal| journal.is_overdue(now));
        match (self.process.single, is_overdue) {
            (Some(Service::Open), true) => {
                self.process.single = Some(Service::DiskOverdue);
                sessions.wake_stalled();
            }
            (Some(Service::DiskOverdue), false) => self.process.single = Some(Service::Open),
            _ => {}
        }
    }

    /// Stops a single server. New requests and current waiters get `NotActive`, so that their
    /// clients retry after the restart.
    pub(super) fn stop_alone(&mut self, sessions: &mut Sessions) {
        if self.process.single.is_some() && !self.process.is_stopping() {
            self.process.single = Some(Service::Stopped);
            if let Some(mut member) = self.as_member() {
                member.clear_waiters();
            }
            sessions.wake_stalled();
        }
    }

    /// Whether this leader has applied every entry, including those from before a restart.
    pub(super) fn is_settled(&self) -> bool {
        let leadership = self.standing.leadership();
        leadership.is_some_and(|own| own.has_applied_own_entry() && own.proposals().count() == 0)
    }

    pub(super) fn time_to_active(&self, now: Instant) -> Duration {
        let left = OldLeases::of(self.standing.table(), now).map(OldLeases::time_left);
        // Report at least one tick, because the wait isn't over until its expiry has been applied.
        left.map_or(Duration::ZERO, |left| left.max(super::TICK))
    }

    pub(super) fn take_final_state(&mut self, now: Instant) -> Option<FinalState> {
        if !self.process.is_stopping() || !self.is_settled() {
            return None;
        }
        let (mut table, clients) = self.standing.member_mut()?.replica.take_locks();
        // The next run starts with this as its recorded lease limit. If that run crashes early, the
        // one after it will still know how long to wait for these leases.
        let lease_seconds_max = table.longest_lease();
        let lease_time_left = end_wait(&mut table, now);
        let persisted = Persisted { lease_seconds_max, token_ceiling: table.token_last() };
        Some(FinalState { persisted, lease_time_left, table, clients, stopped_at: now })
    }
}
