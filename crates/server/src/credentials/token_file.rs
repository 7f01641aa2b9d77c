//! Reads a token file that the rights file names, for an application or an operator.

use super::ReadFile;
use ticketing_auth::{Lookalike, TokenError, TokenList};

/// Parses a token file. If the file can't be read, the error omits its path, in case the operator
/// wrote a token there by mistake.
pub(super) fn token_list(ReadFile { path, content }: &ReadFile) -> Result<TokenList, String> {
    let content = content.as_ref().map_err(|reason| {
        format!(
            "its token file cannot be read: {reason}; check its permissions and its path, which is \
             relative to the rights file's directory"
        )
    })?;
    let list = TokenList::from_content(path, content).map_err(|error| match error {
        TokenError::FileEmpty { .. } => {
            "its token file is empty; add a token to it, or delete this line".into()
        }
        TokenError::FileLine { line, fault, .. } => format!(
            "line {line} of its token file: {fault}; use a random token, or delete this line"
        ),
        other => other.to_string(),
    })?;

    let is_placeholder = |form| Lookalike::of(form) == Some(Lookalike::Placeholder);
    if let Some(token) = list.tokens().iter().find(|token| token.forms().any(is_placeholder)) {
        let remedy = "replace it with a random token";
        return Err(format!("line {} of its token file is a placeholder; {remedy}", token.line()));
    }
    Ok(list)
}
