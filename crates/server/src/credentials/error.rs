//! Why a token or a certificate cannot be used.

use super::tokens::fault::Fault;
use crate::config::name_file;
use std::fmt;
use std::path::{Path, PathBuf};

/// A token or a certificate that cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CredentialError {
    /// A certificate or its key can't be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// A token, a token file or the rights file can't be used.
    #[error(transparent)]
    Tokens(Fault),
}

/// The TLS files cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{}: {reason}; {remedy}", name_file(setting, path))]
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
