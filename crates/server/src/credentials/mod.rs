//! What new connections authenticate with: tokens and certificates. Their files are read again
//! while the server runs, so every handshake asks for the current values.
//!
//! `tokens` and `tls` turn the files' bytes into those values, `reload` watches the files, and
//! `from_settings` tells it those of the certificates.

pub(crate) mod comparison;
mod from_settings;
mod read_file;
mod reload;
#[cfg(test)]
mod tests;
pub(crate) mod tls;
mod tokens;

use rustls::ServerConfig;
use std::sync::{Arc, Mutex, PoisonError};
use ticketing_auth::PeerTokens;
use tls::peer::PeerTls;
use tokens::Tokens;

pub(crate) use from_settings::{client_tls, peer_tls};
pub(crate) use read_file::ReadFile;
pub(crate) use reload::files::CredentialFiles;
pub(crate) use reload::{CredentialFacts, CredentialStatus, Reload};
pub(crate) use tls::certificate::Certificate;
pub(crate) use tls::error::TlsError;
pub(crate) use tokens::OperatorLogin;
pub(crate) use tokens::fault::Fault;
pub(crate) use tokens::operator_rights::OperatorRights;
pub(crate) use tokens::usage::Usage;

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

impl ClientCredentials {
    /// Accepts any proof if no token is required. Normally, a server without tokens refuses a
    /// client that has one, because that client expects a protected server.
    pub(crate) fn ignore_tokens_unless_required(&self) {
        let tokens = Arc::unwrap_or_clone(self.tokens());
        self.tokens.set(Tokens { ignores_proofs: !tokens.is_required, ..tokens });
    }
}

/// A shared value that can be replaced. Readers that hold the old value can keep using it.
pub(crate) struct Current<T>(Mutex<Arc<T>>);

impl<T> Current<T> {
    pub(crate) fn new(value: T) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Arc::new(value))))
    }

    pub(crate) fn get(&self) -> Arc<T> {
        Arc::clone(&self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn set(&self, value: T) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(value);
    }
}
