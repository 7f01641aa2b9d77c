//! The raw contents of credential files, and the values loaded from them.

use super::certificate::Certificate;
use std::io;
use std::path::{Path, PathBuf};

/// A file's path and the result of reading it.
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

/// A value loaded from credential files, with its diagnostics.
pub(crate) struct Loaded<T> {
    pub(crate) value: T,
    pub(crate) facts: Facts,
    /// Warnings about likely mistakes in the files.
    pub(crate) warnings: Vec<String>,
    /// Why an edit of the files was rejected. If set, `value` is the previous value, minus any
    /// tokens that the edit deleted, and with the edit's operators.
    pub(crate) refusal: Option<String>,
    /// Whether a reload must keep the previous value for as long as that is usable, because of an
    /// error that another setting reports.
    pub(crate) is_held_back: bool,
}

impl<T> Loaded<T> {
    /// A value without warnings.
    pub(crate) const fn new(value: T, facts: Facts) -> Self {
        Self { value, facts, warnings: Vec::new(), refusal: None, is_held_back: false }
    }
}

/// A summary of loaded credentials that is safe to log.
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
