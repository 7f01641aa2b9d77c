//! What new connections authenticate with: tokens and certificates. Their files are read again
//! while the server runs, so every handshake asks for the current values.

mod certificate;
mod client_tls;
pub(crate) mod comparison;
mod deletions;
mod error;
mod fault;
mod files;
mod identity;
mod loaded;
mod operator_rights;
pub(crate) mod peer_tls;
mod peer_verifier;
pub(crate) mod provider;
mod reload;
mod rights_file;
mod roster;
mod sources;
#[cfg(test)]
mod tests;
mod token_file;
mod token_watch;
mod tokens;
mod usage;

use peer_tls::PeerTls;
use rustls::ServerConfig;
use std::sync::{Arc, Mutex, PoisonError};
use ticketing_auth::PeerTokens;
use tokens::Tokens;

pub(crate) use certificate::Certificate;
pub(crate) use error::{CredentialError, TlsError};
pub(crate) use files::Files;
pub(crate) use loaded::{Loaded, ReadFile};
pub(crate) use operator_rights::OperatorRights;
pub(crate) use reload::{CredentialFacts, CredentialStatus, PACE, Reload};
pub(crate) use sources::{client_tls, peer_tls};
pub(crate) use tokens::OperatorLogin;
pub(crate) use usage::Usage;

/// The tokens and TLS configuration for client connections.
pub(crate) type ClientCredentials = Credentials<Tokens, ServerConfig>;
/// The tokens and TLS configuration for connections between nodes.
pub(crate) type PeerCredentials = Credentials<PeerTokens, PeerTls>;

/// The accepted tokens, and the TLS configuration if there is one.
pub(crate) struct Credentials<Tokens, Tls> {
    tokens: Arc<Current<Tokens>>,
    tls: Option<Arc<Current<Tls>>>,
}

impl<Tokens, Tls> Credentials<Tokens, Tls> {
    pub(crate) fn new(tokens: Arc<Current<Tokens>>, tls: Option<Arc<Current<Tls>>>) -> Self {
        Self { tokens, tls }
    }

    /// The currently accepted tokens.
    pub(crate) fn tokens(&self) -> Arc<Tokens> {
        self.tokens.get()
    }

    /// The current TLS configuration. `None` if connections are not encrypted.
    pub(crate) fn tls(&self) -> Option<Arc<Tls>> {
        self.tls.as_ref().map(|tls| tls.get())
    }
}

/// A shared value that can be replaced. Readers that hold the old value can keep using it.
pub(crate) struct Current<T>(Mutex<Arc<T>>);

impl<T> Current<T> {
    pub(crate) fn new(value: T) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Arc::new(value))))
    }

    fn get(&self) -> Arc<T> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn set(&self, value: T) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(value);
    }
}
