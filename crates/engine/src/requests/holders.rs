//! Finds the client behind a grant or a waiter.

use super::clients::{ClientInfo, Clients};
use super::sessions::Sessions;
use ticketing_lock_core::SessionId;

/// Joins what this server knows of its own clients with what the cluster's log knows of all.
#[derive(Clone, Copy, Debug)]
pub struct Holders<'a> {
    sessions: &'a Sessions,
    recorded: Option<&'a Clients>,
}

impl<'a> Holders<'a> {
    pub(crate) const fn new(sessions: &'a Sessions, recorded: Option<&'a Clients>) -> Self {
        Self { sessions, recorded }
    }

    /// The client of a session.
    pub fn of_session(self, session: SessionId) -> ClientInfo {
        let recorded = || self.recorded?.info(session);
        let info = self.sessions.clients.info(session).or_else(recorded).unwrap_or_default();
        ClientInfo { rights: self.sessions.rights(session).cloned().or(info.rights), ..info }
    }

    /// The client that holds a grant of this session. For a long hold that is the one that renews
    /// it, whose connection may be newer than the grant.
    pub fn of_grant(self, session: SessionId, is_long_hold: bool) -> ClientInfo {
        let renewer = is_long_hold.then(|| self.sessions.clients.renewer(session)).flatten();
        renewer.cloned().unwrap_or_else(|| self.of_session(session))
    }
}
