//! Reports when each connection last received input, and ends silent connections.

use super::Shared;
use super::engines::either;
use std::net::SocketAddr;
use ticketing_engine::requests::access::logins::open::OpenSessions;
use ticketing_lock_core::{Instant, SessionId};

/// A snapshot of an open connection's activity.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Heard {
    pub(crate) session: SessionId,
    pub(crate) address: Option<SocketAddr>,
    /// When the connection last received input, or when it authenticated if there has been none.
    pub(crate) at: Instant,
    pub(crate) has_waiters: bool,
}

impl Shared {
    /// Returns the activity of an application's connections, or of all connections for `None`.
    pub(crate) fn heard(&self, application: Option<&str>) -> Vec<Heard> {
        let mut state = self.lock();
        let sessions =
            either!(&mut state.engine, |engine| OpenSessions::of(engine).list(application));
        let heard = |(session, has_waiters): (SessionId, bool)| {
            let address =
                either!(&state.engine, |engine| engine.holders().of_session(session)).address;
            let index = session.index();
            Heard { session, address, at: state.heard_at[index as usize], has_waiters }
        };
        sessions.into_iter().map(heard).collect()
    }

    /// Ends a connection unless it has had input since `heard`. Returns whether it was ended.
    pub(crate) fn end_silent(&self, heard: &Heard) -> bool {
        self.change(|state, now| {
            state.heard_at[heard.session.index() as usize] == heard.at
                && either!(&mut state.engine, |engine| {
                    OpenSessions::of(engine).end_lost(heard.session, now)
                })
        })
    }
}
