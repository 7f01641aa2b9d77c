//! Errors in tokens. Messages say where an invalid token came from, but don't quote it.

use crate::encoding::TextFault;
use crate::limits::{TOKEN_COUNT_MAX, TOKEN_SIZE_BYTES_MAX, TOKEN_SIZE_BYTES_MIN};
use crate::visible::visible_path;
use std::path::PathBuf;

/// Why a token is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TokenFault {
    /// The token file contains comments but no token.
    #[error("the line begins with #, so it is a comment, and the file has no token")]
    Comment,
    /// The token is empty.
    #[error("the token is empty")]
    Empty,
    /// The token has several lines.
    #[error("the token contains a line break (LF or CR)")]
    LineBreak,
    /// The token has more than [`TOKEN_SIZE_BYTES_MAX`] bytes.
    #[error("the token has more than {TOKEN_SIZE_BYTES_MAX} bytes")]
    TooLong,
    /// The token has fewer than [`TOKEN_SIZE_BYTES_MIN`] bytes.
    #[error("the token has {size} bytes, but needs at least {TOKEN_SIZE_BYTES_MIN}")]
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
    #[error("token file {}: line {line}: {fault}; {}", visible_path(path), fault.remedy_in_file())]
    FileLine {
        path: PathBuf,
        /// The line number, from 1.
        line: usize,
        fault: TokenFault,
    },
    /// The token file is empty or has only blank lines.
    #[error("token file {} is empty; add one token per line", visible_path(path))]
    FileEmpty { path: PathBuf },
    /// The token file cannot be found. Its path is left out, because it may be the token itself.
    #[error(
        "{setting}: the token file cannot be read: {reason}; set it to the path of a file, not to \
         the token itself (a relative path starts from the working directory)"
    )]
    FileMissing { setting: String, reason: String },
    /// The token file, or a token in it, is not text.
    #[error("token file {}: line {line}: {fault}", visible_path(path))]
    FileNotText {
        path: PathBuf,
        /// The line number, from 1.
        line: usize,
        fault: TextFault,
    },
    /// The token file is too large or has too many tokens.
    #[error(
        "token file {} is too large; the limit is {TOKEN_COUNT_MAX} tokens of up to \
         {TOKEN_SIZE_BYTES_MAX} bytes, one per line",
        visible_path(path)
    )]
    FileTooLarge { path: PathBuf },
    /// The token file exists, but cannot be read.
    #[error(
        "token file {} cannot be read: {reason}; check the path and its permissions (a relative \
         path starts from the working directory)",
        visible_path(path)
    )]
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
    const fn remedy_in_file(self) -> &'static str {
        match self {
            Self::Empty => "add a token, or remove the line",
            fault => fault.remedy(),
        }
    }

    const fn remedy(self) -> &'static str {
        match self {
            Self::Comment => "add a token that does not begin with #",
            Self::Empty => "set a token, or unset it to run without one on loopback",
            Self::LineBreak => "set a single token without line breaks, or use a token file",
            Self::TooLong => "use a shorter one, such as 32 random bytes in hex",
            Self::TooShort { .. } => "use a longer one, such as 32 random bytes in hex",
        }
    }
}
