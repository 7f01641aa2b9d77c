//! Finds the client behind a grant or a waiter.

use super::Sessions;
use super::clients::{ClientInfo, Clients};
use ticketing_lock_core::SessionId;

/// Looks up clients, first among this server's own sessions, and then among the sessions recorded
/// in the cluster's log.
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

    /// The client that holds a grant made to `session`. For a long hold, this is the client that
    /// last renewed any of the session's long holds on this server, possibly over a newer
    /// connection.
    pub fn of_grant(self, session: SessionId, is_long_hold: bool) -> ClientInfo {
        let renewer = is_long_hold.then(|| self.sessions.clients.renewer(session)).flatten();
        renewer.cloned().unwrap_or_else(|| self.of_session(session))
    }
}
