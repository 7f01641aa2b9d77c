//! Turns events of the lock table into replies.

use super::sessions::Sessions;
use super::sessions::outgoing::append;
use super::statistics::busy::BusyLimit;
use std::collections::VecDeque;
use ticketing_lock_core::{
    Command, Event, EventSink, ExpiredGrant, Instant, Owner, RefusedReason, SessionId,
};
use ticketing_wire_codec::{ErrorCode, Reply, RequestId, Token};

/// The kind of command that caused an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Acquire,
    ClearWaiters,
    /// Anything else, such as a renewal, a withdrawal, a deadline or the end of a session.
    Other,
    Release,
    ReleaseSet,
}

/// The session whose turn it is, and the buffer for its replies.
pub(crate) struct Current<'a> {
    pub(crate) session: SessionId,
    pub(crate) out: &'a mut Vec<u8>,
}

/// The state about grants that a single server keeps outside the lock table.
#[derive(Debug)]
pub(crate) struct Grants {
    pub(crate) token_last: u64,
    /// The owners and tokens of grants that have yet to be revoked, because they went to waiters
    /// whose clients are frozen (silent for too long).
    pub(crate) skipped: VecDeque<(Owner, u64)>,
}

/// An event sink that turns the events of one command into replies.
pub(crate) struct Replies<'a, 'o> {
    sessions: &'a mut Sessions,
    grants: &'a mut Grants,
    current: Option<&'a mut Current<'o>>,
    cause: Cause,
    now: Instant,
}

impl Cause {
    #[inline]
    pub(crate) fn of(command: &Command<'_>) -> Self {
        match command {
            Command::Acquire { .. } => Self::Acquire,
            Command::ClearWaiters => Self::ClearWaiters,
            Command::Release { keys: [_], .. } => Self::Release,
            Command::Release { .. } => Self::ReleaseSet,
            _ => Self::Other,
        }
    }
}

impl Current<'_> {
    /// Identifies one of this session's requests to the lock table.
    #[inline]
    pub(super) const fn owner(&self, request_id: RequestId) -> Owner {
        Owner { session: self.session, request_id: request_id.get() }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    pub(crate) fn reply(&mut self, reply: Reply) {
        append(self.out, reply);
    }
}

impl<'a, 'o> Replies<'a, 'o> {
    #[inline]
    pub(crate) const fn new(
        sessions: &'a mut Sessions,
        grants: &'a mut Grants,
        current: Option<&'a mut Current<'o>>,
        cause: Cause,
        now: Instant,
    ) -> Self {
        Self { sessions, grants, current, cause, now }
    }

    #[cfg_attr(not(debug_assertions), inline(always))]
    fn reply(&mut self, session: SessionId, reply: Reply) {
        match &mut self.current {
            Some(current) if current.session == session => current.reply(reply),
            _ => self.sessions.post(session, reply),
        }
    }

    /// Decrements the session's count of waiters, unless the event answers the acquire being
    /// executed, which was never queued.
    #[inline]
    fn leave_queue(&mut self, session: SessionId) {
        if self.cause != Cause::Acquire {
            self.sessions.end_waiting(session);
        }
    }
}

impl EventSink for Replies<'_, '_> {
    // Each call site passes a fixed variant, so inlining leaves only one match arm.
    #[inline(always)]
    fn event(&mut self, event: Event) {
        match event {
            Event::Granted { owner, token, lease_seconds, .. } => {
                assert!(token > self.grants.token_last, "tokens grow with every grant");
                self.grants.token_last = token;
                self.leave_queue(owner.session);
                if self.cause != Cause::Acquire
                    && self.sessions.skips(owner.session, lease_seconds, self.now)
                {
                    self.grants.skipped.push_back((owner, token));
                    return self.reply(owner.session, refused(owner, ErrorCode::NotActive));
                }
            }
            Event::Queued { owner, .. } => self.sessions.begin_waiting(owner.session),
            Event::Refused { owner, reason } => {
                if let Some(limit) = BusyLimit::of(reason) {
                    self.sessions.busy.record(limit, owner.session);
                }
            }
            Event::TimedOut { owner, .. } => self.leave_queue(owner.session),
            Event::WaiterDropped { owner } => {
                self.leave_queue(owner.session);
                // The server is stopping or draining. `NotActive` tells the client to retry.
                if self.cause == Cause::ClearWaiters {
                    self.reply(owner.session, refused(owner, ErrorCode::NotActive));
                }
            }
            _ => {}
        }

        if let Some((owner, reply)) = reply(self.cause, event) {
            self.reply(owner.session, reply);
        }
    }

    fn expired(&mut self, _: &[u8], grant: ExpiredGrant) {
        self.sessions.record_expiry(grant.owner.session, grant.held, self.now);
    }
}

/// The reply that an event causes, and the request that it answers.
// Inlining is forced, because a call would add 2 % to the cost of a request, and the compiler's own
// decision varies with unrelated changes.
#[inline(always)]
pub(crate) fn reply(cause: Cause, event: Event) -> Option<(Owner, Reply)> {
    let (owner, reply) = match event {
        Event::Expired { .. } | Event::Queued { .. } | Event::WaiterDropped { .. } => return None,
        Event::Granted { owner, token, key_count, .. } => {
            let request_id = request_id(owner);
            let token = Token::new(token).expect("the lock table grants no token 0");
            if key_count > 1 {
                (owner, Reply::GrantedSet { request_id, token })
            } else {
                (owner, Reply::Granted { request_id, token })
            }
        }
        Event::GroupMismatch { owner } => (owner, refused(owner, ErrorCode::GroupMismatch)),
        Event::NotHeld { owner } | Event::NotRenewed { owner } => {
            (owner, Reply::NotHeld { request_id: request_id(owner) })
        }
        Event::Renewed { owner, .. } => (owner, renewed(owner)),
        Event::Refused {
            owner,
            reason: RefusedReason::Capacity | RefusedReason::Memory | RefusedReason::Waiters,
        } => (owner, Reply::Busy { request_id: request_id(owner) }),
        // Not expected, because the codec has already rejected malformed requests.
        Event::Refused { owner, reason: RefusedReason::Malformed } => {
            (owner, refused(owner, ErrorCode::BadKey))
        }
        Event::Released { owner } if cause == Cause::ReleaseSet => {
            (owner, Reply::ReleasedSet { request_id: request_id(owner) })
        }
        Event::Released { owner } => (owner, Reply::Released { request_id: request_id(owner) }),
        Event::TimedOut { owner, .. } => (owner, Reply::TimedOut { request_id: request_id(owner) }),
        Event::Withdrawn { owner } => (owner, withdrawn(owner)),
    };
    Some((owner, reply))
}

/// Confirms a renewal. The protocol reuses the reply to the release of a set.
fn renewed(owner: Owner) -> Reply {
    Reply::ReleasedSet { request_id: request_id(owner) }
}

/// Confirms a withdrawal or a probe. The protocol reuses the reply to a release.
fn withdrawn(owner: Owner) -> Reply {
    Reply::Released { request_id: request_id(owner) }
}

pub(crate) fn refused(owner: Owner, code: ErrorCode) -> Reply {
    Reply::Refused { request_id: request_id(owner), code }
}

pub(crate) fn request_id(owner: Owner) -> RequestId {
    RequestId::new(owner.request_id).expect("the codec takes no request id 0")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_request_is_refused_whatever_it_is() {
        let owner = Owner { session: SessionId::new(0, 0), request_id: 7 };
        let event = Event::Refused { owner, reason: RefusedReason::Malformed };
        for cause in [Cause::Acquire, Cause::Release, Cause::ReleaseSet] {
            let refused = refused(owner, ErrorCode::BadKey);
            assert_eq!(reply(cause, event), Some((owner, refused)));
        }
    }
}
