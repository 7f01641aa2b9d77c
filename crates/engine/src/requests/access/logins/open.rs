//! Lists an engine's open sessions by login or application, and ends sessions that seem dead.

use super::Login;
use crate::requests::access::rights::Rights;
use crate::requests::locks::Locks;
use crate::requests::{EndReason, Engine};
use ticketing_lock_core::{Instant, SessionId};

/// The open sessions of an engine.
#[derive(Debug)]
pub struct OpenSessions<'a, L>(&'a mut Engine<L>);

#[expect(private_bounds, reason = "`Locks` is internal to this crate")]
impl<'a, L: Locks> OpenSessions<'a, L> {
    /// Gives access to the open sessions of `engine`.
    pub const fn of(engine: &'a mut Engine<L>) -> Self {
        Self(engine)
    }

    /// The logins in use, each with its number of sessions. The same login may appear more than
    /// once.
    pub fn logins(self) -> Vec<(Login, u32)> {
        let in_use = self.0.sessions.logins.in_use.iter();
        in_use.map(|(_, in_use)| (in_use.login.clone(), in_use.session_count)).collect()
    }

    /// Lists the sessions of `application` (or all sessions if `None`), and whether each has
    /// waiters.
    pub fn list(self, application: Option<&str>) -> Vec<(SessionId, bool)> {
        let mut sessions = self.0.sessions.ids();
        if application.is_some() {
            sessions.retain(|session| self.0.rights(*session).map(Rights::name) == application);
        }
        let waits = |session| (session, self.0.sessions.waiting_count(session) > 0);
        sessions.into_iter().map(waits).collect()
    }

    /// Ends a session whose client has presumably replaced its connection. Returns `false` if the
    /// session is already closed or ending.
    pub fn end_lost(self, session: SessionId, now: Instant) -> bool {
        let sessions = &mut self.0.sessions;
        let is_active = sessions.is_open(session) && sessions.get(session).ending.is_none();
        if is_active {
            self.0.end(session, EndReason::Withdrawn, now);
        }
        is_active
    }
}
