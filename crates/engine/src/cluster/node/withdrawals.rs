//! Withdrawals in a cluster. Client protocol, "Withdraw".
//!
//! The server that carried an acquire may not have read it yet, and may lead later. So every node
//! that applies a withdrawal ends the named connection if it is its own, and a new leader reads
//! nothing from clients until it has applied everything that was recorded before its term.

use super::replicated::Replicated;
use crate::cluster::log::versions::VERSION_WITHDRAWALS;
use crate::requests::EndReason;
use crate::requests::command::withdrawn_by;
use crate::requests::locks::Locks;
use crate::requests::sessions::Sessions;
use ticketing_lock_core::{Instant, Owner, SessionId};
use ticketing_wire_codec::Operation;

impl Replicated {
    /// The acquire that a release withdraws. Until all members know withdrawals, there is none: the
    /// release is then recorded as it is, and answered `N`.
    pub(crate) fn withdrawn_by(&self, operation: &Operation<'_>) -> Option<Owner> {
        withdrawn_by(operation).filter(|_| self.replica.version >= VERSION_WITHDRAWALS)
    }

    /// If this node leads: whether all entries of earlier terms are applied, and nodes of version 4
    /// have recorded the leases.
    pub(crate) fn is_up_to_date(&self) -> bool {
        self.leadership.as_ref().is_none_or(|leadership| leadership.has_applied_own_entry)
            && !self.awaits_lease_confirmations()
    }

    /// Ends the connections of this node that applied withdrawals have named.
    pub(crate) fn end_named_sessions(&mut self, sessions: &mut Sessions, now: Instant) {
        for session in std::mem::take(&mut self.replica.named_sessions) {
            self.end_session(sessions, session, EndReason::Withdrawn, now);
        }
    }

    /// Ends a connection, if it is open on this node.
    pub(crate) fn end_session(
        &mut self,
        sessions: &mut Sessions,
        session: SessionId,
        reason: EndReason,
        now: Instant,
    ) {
        if sessions.is_open(session) {
            self.drop_waiters(sessions, session, now);
            sessions.end(session, reason);
        }
    }
}
