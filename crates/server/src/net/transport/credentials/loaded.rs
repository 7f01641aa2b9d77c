//! Files as they were read, and what is made of them.

use super::certificate::Certificate;
use std::io;
use std::path::{Path, PathBuf};

/// A file as it was read.
pub(crate) struct ReadFile {
    pub(crate) path: PathBuf,
    /// The bytes, or why the file cannot be read.
    pub(crate) content: Result<Vec<u8>, String>,
}

impl ReadFile {
    pub(super) fn new(path: &Path, content: io::Result<Vec<u8>>) -> Self {
        Self { path: path.to_owned(), content: content.map_err(|error| error.to_string()) }
    }
}

/// A value made of files.
pub(crate) struct Loaded<T> {
    pub(crate) value: T,
    pub(crate) facts: Facts,
    /// What is odd about the files.
    pub(crate) warnings: Vec<String>,
    /// Why a change of the files was refused. The value is then the previous one, without the
    /// tokens that the files no longer have.
    pub(crate) refusal: Option<String>,
}

impl<T> Loaded<T> {
    /// A value without warnings.
    pub(crate) const fn new(value: T, facts: Facts) -> Self {
        Self { value, facts, warnings: Vec::new(), refusal: None }
    }
}

/// What may be said about a value in the log.
pub(crate) enum Facts {
    Certificate(Certificate),
    Rights { applications: usize, tokens: usize },
    Tokens(usize),
}

impl Facts {
    pub(super) fn refusal(&self, now_unix_seconds: u64) -> Option<&str> {
        match self {
            Self::Certificate(certificate) => certificate.refusal(now_unix_seconds),
            Self::Rights { .. } | Self::Tokens(_) => None,
        }
    }
}
