//! The tokens that open sessions have authenticated with, and the rights of each.

pub mod open;

use super::rights::Rights;
use slab::Slab;
use std::sync::Arc;
use std::time::Duration;
use ticketing_lock_core::{Instant, SessionId};

/// Identifies a client token. It is never displayed, because it could be used to verify a guess of
/// the token.
pub type TokenId = [u8; 32];

/// What a connection has authenticated with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Login {
    /// The id of the client token.
    pub token: TokenId,
    /// `None` if the token is unrestricted.
    pub rights: Option<Arc<Rights>>,
}

impl Login {
    /// The name of the token's application, if it has one.
    pub fn application(&self) -> Option<&str> {
        self.rights.as_deref().map(Rights::name)
    }

    /// Whether an open session may switch from this login to `present`, its token's current login.
    /// A restricted session never becomes unrestricted, even if its token has been removed from its
    /// application and now gives new sessions full access.
    pub(crate) const fn may_become(&self, present: &Self) -> bool {
        self.rights.is_none() || present.rights.is_some()
    }
}

/// Why a session is not opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoginRefusal {
    /// This application has reached its connection limit.
    Application(Arc<Rights>),
    /// The server has reached its connection limit, or is stopping.
    Server,
}

/// The requests that named a key outside their application's prefixes.
#[derive(Clone, Debug, Default)]
pub struct ForeignKeys {
    /// The number of refused requests.
    pub count: u64,
    /// The session and application of the most recently refused request.
    pub last: Option<(SessionId, Arc<Rights>)>,
    /// The offending key of the most recently refused request.
    pub key: Vec<u8>,
}

/// The index of an entry in [`Logins`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LoginIndex(u32);

#[derive(Debug)]
struct InUse {
    login: Login,
    session_count: u32,
    /// When [`Logins::review`] first found the token removed. `None` while it is accepted.
    removed_at: Option<Instant>,
}

/// The logins of the open sessions. A new session reuses an entry with the same token and rights.
#[derive(Debug, Default)]
pub(crate) struct Logins {
    in_use: Slab<InUse>,
    pub(crate) foreign_keys: ForeignKeys,
}

impl Logins {
    /// Checks the application's connection limit, which is shared by all of its tokens.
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

    /// Registers a new session's login, without changing the rights of any other session.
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

    /// Updates each login to its token's current rights. A token that was removed, even if only
    /// from its application, keeps its old rights. Returns the logins whose token has been removed
    /// for at least `grace`.
    pub(crate) fn review(
        &mut self,
        accepted: &dyn Fn(&TokenId) -> Option<Login>,
        grace: Duration,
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
            if removed_at.until(now) >= grace {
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
