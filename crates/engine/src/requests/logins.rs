//! The tokens that open sessions have authenticated with, and the rights of each.

pub mod open;

use super::rights::Rights;
use slab::Slab;
use std::sync::Arc;
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};

/// Tells one token from all others. It is never shown, because it would confirm a guess.
pub type TokenId = [u8; 32];

/// What a connection has authenticated with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// The token.
    pub token: TokenId,
    /// `None` if the token may do everything.
    pub rights: Option<Arc<Rights>>,
}

impl Login {
    /// The name of the token's application, if it has one.
    pub fn application(&self) -> Option<&str> {
        self.rights.as_deref().map(Rights::name)
    }

    /// Whether a session with this login may go on with the one that its token has now. A token
    /// that has left its application may still be accepted for every key, but only in new sessions.
    pub const fn may_become(&self, present: &Self) -> bool {
        self.rights.is_none() || present.rights.is_some()
    }
}

/// Why a session is not opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoginRefusal {
    /// This application has all the connections that it may have.
    Application(Arc<Rights>),
    /// The server has all the connections that it may have, or is stopping.
    Server,
}

/// The requests that named a key outside their application's prefixes.
#[derive(Clone, Debug, Default)]
pub struct ForeignKeys {
    /// How many there were.
    pub count: u64,
    /// The session and the application of the last one.
    pub last: Option<(SessionId, Arc<Rights>)>,
    /// The key of the last one.
    pub key: Vec<u8>,
}

/// A token in [`Logins`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LoginIndex(u32);

#[derive(Debug)]
struct InUse {
    login: Login,
    session_count: u32,
    /// Since when the server does not accept the token.
    removed_at: Option<Instant>,
}

/// The logins of the open sessions. Those with the same token and rights share an entry.
#[derive(Debug, Default)]
pub(crate) struct Logins {
    in_use: Slab<InUse>,
    pub(crate) foreign_keys: ForeignKeys,
}

impl Logins {
    /// Checks the application's limit. Its connections count together, whichever token they have.
    pub(crate) fn admit(&self, login: &Login) -> Result<(), LoginRefusal> {
        let Some(rights) = &login.rights else { return Ok(()) };
        let Some(count_max) = rights.connection_count_max() else { return Ok(()) };
        let own = self
            .in_use
            .iter()
            .filter(|(_, other)| other.login.application() == Some(rights.name()));
        let count: u32 = own.map(|(_, other)| other.session_count).sum();
        if count < count_max { Ok(()) } else { Err(LoginRefusal::Application(Arc::clone(rights))) }
    }

    /// Counts a new session. It changes the rights of no other.
    pub(crate) fn enter(&mut self, login: Login) -> LoginIndex {
        let known = self.in_use.iter_mut().find(|(_, other)| other.login == login);
        let index = match known {
            Some((index, known)) => {
                known.session_count += 1;
                index
            }
            None => self.in_use.insert(InUse { login, session_count: 1, removed_at: None }),
        };
        LoginIndex(index as u32)
    }

    pub(crate) fn leave(&mut self, LoginIndex(index): LoginIndex) {
        let in_use = &mut self.in_use[index as usize];
        in_use.session_count -= 1;
        if in_use.session_count == 0 {
            self.in_use.remove(index as usize);
        }
    }

    #[inline]
    pub(crate) fn rights(&self, LoginIndex(index): LoginIndex) -> Option<&Arc<Rights>> {
        self.in_use[index as usize].login.rights.as_ref()
    }

    /// Gives each token the rights that it has now. A token that was removed, if only from its
    /// application, keeps those that it had. Returns those removed for at least the grace.
    pub(crate) fn review(
        &mut self,
        accepted: &dyn Fn(&TokenId) -> Option<Login>,
        grace: Option<Duration>,
        now: Instant,
    ) -> Vec<LoginIndex> {
        let mut overdue = Vec::new();
        for (index, in_use) in &mut self.in_use {
            let present = accepted(&in_use.login.token);
            if let Some(login) = present.filter(|present| in_use.login.may_become(present)) {
                in_use.login = login;
                in_use.removed_at = None;
                continue;
            }

            let removed_at = *in_use.removed_at.get_or_insert(now);
            if grace.is_some_and(|grace| removed_at.until(now) >= grace) {
                overdue.push(LoginIndex(index as u32));
            }
        }
        overdue
    }
}

impl ForeignKeys {
    #[cold]
    pub(crate) fn record(&mut self, session: SessionId, rights: &Arc<Rights>, key: &[u8]) {
        self.count += 1;
        self.last = Some((session, Arc::clone(rights)));
        self.key.clear();
        self.key.extend_from_slice(key);
    }
}
