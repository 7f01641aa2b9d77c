//! Reads a token file that the rights file names, for an application or an operator.

use super::ReadFile;
use ticketing_auth::{Lookalike, TokenError, TokenFault, TokenList};

/// What a warning says about a token file in which every token is commented out.
pub(super) const ONLY_COMMENTS: &str = "its token file has only comments, so it admits nobody; add \
                                        a token that does not begin with #, or delete this line";

/// Parses a token file. Returns `None` if it has only comments, which is how people revoke its last
/// token. An empty file is an error instead, because it may be half written.
///
/// If the file can't be read, the error omits its path, in case the operator wrote a token there by
/// mistake. A guessable token is an error if the server `is_reachable` from other hosts.
pub(super) fn token_list(
    ReadFile { path, content }: &ReadFile,
    is_reachable: bool,
) -> Result<Option<TokenList>, String> {
    let content = content.as_ref().map_err(|reason| {
        format!(
            "its token file cannot be read: {reason}; check its permissions and its path, which is \
             relative to the rights file's directory"
        )
    })?;
    let list = match TokenList::from_content(path, content) {
        Ok(list) => list,
        Err(TokenError::FileLine { fault: TokenFault::Comment, .. }) => return Ok(None),
        Err(TokenError::FileEmpty { .. }) => {
            return Err("its token file is empty; add a token to it, or delete this line".into());
        }
        Err(TokenError::FileLine { line, fault, .. }) => {
            return Err(format!(
                "line {line} of its token file: {fault}; use a random token, or delete this line"
            ));
        }
        Err(other) => return Err(other.to_string()),
    };

    let is_placeholder = |form| Lookalike::of(form) == Some(Lookalike::Placeholder);
    if let Some(token) = list.tokens().iter().find(|token| token.forms().any(is_placeholder)) {
        let remedy = "replace it with a random token";
        return Err(format!("line {} of its token file is a placeholder; {remedy}", token.line()));
    }
    match list.guessable() {
        Some(fault) if is_reachable => Err(fault.into()),
        _ => Ok(Some(list)),
    }
}
