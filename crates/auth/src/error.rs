//! Errors in tokens. No message contains bytes of a token.

use crate::limits::{TOKEN_COUNT_MAX, TOKEN_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MIN};
use std::path::PathBuf;

/// Why a token is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TokenFault {
    /// The line of a token file begins with `#`. It is meant as a comment, not as a secret.
    #[error("the line begins with #, but token files have no comments")]
    Comment,
    /// The token is empty.
    #[error("the token is empty")]
    Empty,
    /// The token contains a line break, or ends with a carriage return. Token files have one token
    /// per line.
    #[error("the token contains a line break (LF or CR)")]
    LineBreak,
    /// The token has more than [`TOKEN_SIZE_BYTES_MAX`] bytes.
    #[error("the token has more than {TOKEN_SIZE_BYTES_MAX} bytes")]
    TooLong,
    /// The token has fewer than [`TOKEN_SIZE_BYTES_MIN`] bytes.
    #[error("the token has {size} bytes, fewer than {TOKEN_SIZE_BYTES_MIN}")]
    TooShort {
        /// The size of the token.
        size: usize,
    },
}

/// An invalid token or token file, and where it came from.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the names of the other fields explain them")]
pub enum TokenError {
    /// A line of a token file is invalid.
    #[error("token file {path}: line {line}{}", fault.in_line())]
    FileLine {
        path: PathBuf,
        /// The line number, from 1.
        line: usize,
        fault: TokenFault,
    },
    /// The token file is empty.
    #[error("token file {path} is empty; write one token per line")]
    FileEmpty { path: PathBuf },
    /// The token file is too large or has too many lines.
    #[error(
        "token file {path} is too large; it may have {TOKEN_COUNT_MAX} tokens of up to \
         {TOKEN_SIZE_BYTES_MAX} bytes, one per line"
    )]
    FileTooLarge { path: PathBuf },
    /// The token file cannot be read.
    #[error("token file {path} cannot be read: {reason}; check the path and its permissions")]
    FileUnreadable { path: PathBuf, reason: String },
    /// A variable or an argument is invalid.
    #[error("{name}: {fault}; {}", fault.remedy())]
    Value {
        /// The name of the variable or argument.
        name: String,
        fault: TokenFault,
    },
}

impl TokenFault {
    /// What follows the number of a line that has this fault.
    fn in_line(self) -> String {
        match self {
            Self::Empty => " is empty; remove it".into(),
            fault => format!(": {fault}; {}", fault.remedy()),
        }
    }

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
