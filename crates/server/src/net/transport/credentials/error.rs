//! Why a token or a certificate cannot be used.

use std::fmt;
use std::path::{Path, PathBuf};
use ticketing_auth::TokenError;

/// A token or a certificate that cannot be used.
#[derive(Debug)]
#[non_exhaustive]
pub enum CredentialError {
    /// A certificate or its key.
    Tls(TlsError),
    /// A token or its file.
    Token(TokenError),
}

impl fmt::Display for CredentialError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tls(error) => error.fmt(f),
            Self::Token(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for CredentialError {}

impl From<TlsError> for CredentialError {
    fn from(error: TlsError) -> Self {
        Self::Tls(error)
    }
}

impl From<TokenError> for CredentialError {
    fn from(error: TokenError) -> Self {
        Self::Token(error)
    }
}

/// The TLS files cannot be used.
#[derive(Debug)]
pub struct TlsError {
    setting: &'static str,
    path: PathBuf,
    reason: String,
    remedy: &'static str,
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { setting, path, reason, remedy } = self;
        write!(f, "{setting}: {}: {reason}; {remedy}", path.display())
    }
}

impl std::error::Error for TlsError {}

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
