//! Why a token or a certificate cannot be used.

use std::fmt;
use std::path::{Path, PathBuf};
use ticketing_auth::{TokenError, visible_path};

/// A token or a certificate that cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CredentialError {
    /// The rights file can't be used.
    #[error(transparent)]
    Rights(#[from] RightsError),
    /// A certificate or its key can't be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A token or its file can't be used.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// Others could guess a token, and other hosts can reach the server.
    #[error("{0}")]
    GuessableToken(String),
    /// An operator's token is also a client token.
    #[error("{0}")]
    SharedToken(String),
}

/// The rights file cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct RightsError(pub(super) String);

/// The TLS files cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{setting}: {}: {reason}; {remedy}", visible_path(path))]
pub struct TlsError {
    setting: &'static str,
    path: PathBuf,
    reason: String,
    remedy: &'static str,
}

impl TlsError {
    pub(crate) fn new(
        setting: &'static str,
        path: &Path,
        reason: &dyn fmt::Display,
        remedy: &'static str,
    ) -> Self {
        Self { setting, path: path.to_owned(), reason: reason.to_string(), remedy }
    }
}
