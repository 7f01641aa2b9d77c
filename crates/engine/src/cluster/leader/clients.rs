//! Records the addresses of clients in the log, so that every node can name the holder of a lock.

use crate::cluster::log::versions::VERSION_WITHDRAWALS;
use crate::cluster::node::replicated::Replicated;
use crate::requests::sessions::Sessions;
use ticketing_lock_core::SessionId;

/// The last session with each index whose client a leader has recorded in its term.
#[derive(Debug, Default)]
pub(crate) struct RecordedClients(Vec<Option<SessionId>>);

impl RecordedClients {
    /// Returns whether the session is new.
    fn insert(&mut self, session: SessionId) -> bool {
        let index = session.index() as usize;
        if self.0.len() <= index {
            self.0.resize(index + 1, None);
        }
        self.0[index].replace(session) != Some(session)
    }
}

impl Replicated {
    /// Proposes the address of a session's client before its first acquire of the term. Replicas
    /// may have forgotten it since an earlier term, because other leaders use the same indices.
    pub(crate) fn record_client(&mut self, sessions: &Sessions, session: SessionId) {
        if self.replica.version >= VERSION_WITHDRAWALS
            && self.leadership.as_mut().is_some_and(|of_term| of_term.clients.insert(session))
            && let Some(client) = sessions.clients.get(session)
        {
            self.enqueue_with(|batch, _| batch.push_client(client));
        }
    }
}
