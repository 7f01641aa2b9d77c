//! Errors in tokens. No message contains bytes of a token.

use crate::limits::{TOKEN_COUNT_MAX, TOKEN_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MIN};
use std::fmt;
use std::path::PathBuf;

/// Why a token is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TokenFault {
    /// The line of a token file begins with `#`. It is meant as a comment, not as a secret.
    Comment,
    /// The token is empty.
    Empty,
    /// The token contains a line break, or ends with a carriage return. Token files have one token
    /// per line.
    LineBreak,
    /// The token has more than [`TOKEN_SIZE_BYTES_MAX`] bytes.
    TooLong,
    /// The token has fewer than [`TOKEN_SIZE_BYTES_MIN`] bytes.
    TooShort {
        /// The size of the token.
        size: usize,
    },
}

/// An invalid token or token file, and where it came from.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum TokenError {
    /// A line of a token file is invalid.
    FileLine {
        path: PathBuf,
        /// The line number, from 1.
        line: usize,
        fault: TokenFault,
    },
    /// The token file is empty.
    FileEmpty { path: PathBuf },
    /// The token file is too large or has too many lines.
    FileTooLarge { path: PathBuf },
    /// The token file cannot be read.
    FileUnreadable { path: PathBuf, reason: String },
    /// A variable or an argument is invalid.
    Value {
        /// The name of the variable or argument.
        name: String,
        fault: TokenFault,
    },
}

impl fmt::Display for TokenFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Comment => write!(f, "the line begins with #, but token files have no comments"),
            Self::Empty => write!(f, "the token is empty"),
            Self::LineBreak => write!(f, "the token contains a line break (LF or CR)"),
            Self::TooLong => write!(f, "the token has more than {TOKEN_SIZE_BYTES_MAX} bytes"),
            Self::TooShort { size } => {
                write!(f, "the token has {size} bytes, fewer than {TOKEN_SIZE_BYTES_MIN}")
            }
        }
    }
}

impl TokenFault {
    const fn remedy(self) -> &'static str {
        match self {
            Self::Comment => "remove it",
            Self::Empty => "set a token, or unset it to run without one on loopback",
            Self::LineBreak => "write one token without line breaks; end file lines with LF only",
            Self::TooLong => "use a shorter one, such as 32 random bytes in hex",
            Self::TooShort { .. } => "use a longer one, such as 32 random bytes in hex",
        }
    }
}

impl fmt::Display for TokenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FileLine { path, line, fault: TokenFault::Empty } => {
                write!(f, "token file {}: line {line} is empty; remove it", path.display())
            }
            Self::FileLine { path, line, fault } => {
                let remedy = fault.remedy();
                write!(f, "token file {}: line {line}: {fault}; {remedy}", path.display())
            }
            Self::FileEmpty { path } => {
                write!(f, "token file {} is empty; write one token per line", path.display())
            }
            Self::FileTooLarge { path } => write!(
                f,
                "token file {} is too large; it may have {TOKEN_COUNT_MAX} tokens of up to \
                 {TOKEN_SIZE_BYTES_MAX} bytes, one per line",
                path.display()
            ),
            Self::FileUnreadable { path, reason } => write!(
                f,
                "token file {} cannot be read: {reason}; check the path and its permissions",
                path.display()
            ),
            Self::Value { name, fault } => write!(f, "{name}: {fault}; {}", fault.remedy()),
        }
    }
}

impl std::error::Error for TokenError {}

impl std::error::Error for TokenFault {}
