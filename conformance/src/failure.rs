//! Failed checks.

use std::fmt;

pub(crate) use base16ct::lower::encode_string as hex;

/// What a check expected, and what it saw instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    pub(crate) expected: String,
    pub(crate) seen: String,
}

/// The result of a check.
pub type Check<T = ()> = Result<T, Failure>;

/// Returns a failed check.
pub fn fail<T>(expected: impl Into<String>, seen: impl Into<String>) -> Check<T> {
    Err(Failure { expected: expected.into(), seen: seen.into() })
}

/// Checks that both values are equal. `what` names them in the failure.
pub(crate) fn same<T: PartialEq + fmt::Display>(what: &str, expected: T, seen: T) -> Check {
    if expected == seen {
        return Ok(());
    }
    fail(format!("{what}: {expected}"), seen.to_string())
}

/// Like [`same`], for bytes.
pub(crate) fn same_bytes(what: &str, expected: &[u8], seen: &[u8]) -> Check {
    same(what, hex(expected), hex(seen))
}

/// Returns `None` if `text` is not hex.
pub(crate) fn unhex(text: &str) -> Option<Vec<u8>> {
    base16ct::mixed::decode_vec(text).ok()
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected {}; seen {}", self.expected, self.seen)
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        Self { expected: "a working socket".into(), seen: error.to_string() }
    }
}
