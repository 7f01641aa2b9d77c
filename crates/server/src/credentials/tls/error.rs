//! Why a certificate or its key cannot be used.

use crate::config::name_file;
use std::fmt::Display;
use std::path::Path;

/// The TLS files cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct TlsError(String);

impl TlsError {
    pub(crate) fn new(setting: &str, path: &Path, reason: &dyn Display, remedy: &str) -> Self {
        Self(format!("{}: {reason}; {remedy}", name_file(setting, path)))
    }
}
