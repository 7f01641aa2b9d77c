//! Parses the line `operator NAME RIGHT TOKEN-FILE KEYS`. It has no defaults, so a forgotten word
//! never widens an operator's rights.

use super::{check_name, prefix, token_path};
use std::path::{Path, PathBuf};
use ticketing_auth::excerpt;

const EXAMPLE: &str = "operator carol read carol.token shop/";
/// The words with which the lines of a rights file begin.
const KEYWORDS: [&str; 7] =
    ["all-keys", "application", "connections", "operator", "prefix", "token", "token-file"];

/// A parsed `operator` line. Its token file hasn't been read yet.
pub(in crate::credentials) struct OperatorLine {
    pub(in crate::credentials) line: usize,
    pub(in crate::credentials) name: String,
    pub(in crate::credentials) may_release: bool,
    pub(in crate::credentials) prefixes: Vec<String>,
    pub(super) token_path: PathBuf,
}

impl OperatorLine {
    /// Parses the words after `operator`. The token file is relative to `directory`.
    pub(super) fn parse(line: usize, words: &[&str], directory: &Path) -> Result<Self, String> {
        let [name, right, path, keys @ ..] = words else { return Err(incomplete()) };
        check_name(name)?;
        let may_release = match *right {
            "read" => false,
            "release" => true,
            // Don't show the word, which may be a token.
            _ => return Err(format!("expected `read` or `release` after the name: `{EXAMPLE}`")),
        };

        let token_path = directory.join(token_path(path)?);
        let prefixes = match keys {
            [] => return Err(incomplete()),
            ["all-keys"] => vec![String::new()],
            _ => {
                check_prefixes(keys)?;
                keys.iter().map(|word| prefix(word)).collect::<Result<_, _>>()?
            }
        };
        Ok(Self { line, name: (*name).into(), may_release, prefixes, token_path })
    }
}

fn incomplete() -> String {
    format!(
        "`operator` needs a name, `read` or `release`, a token file, and prefixes or `all-keys`, \
         as in `{EXAMPLE}`"
    )
}

/// Refuses prefixes that look like the words of another line. A line that is appended to a file
/// without a final newline joins the last line, and its words would give the operator more keys.
/// Unless that line is indented, its first word sticks to the last prefix.
fn check_prefixes(prefixes: &[&str]) -> Result<(), String> {
    for (at, word) in prefixes.iter().enumerate() {
        let is_last = at + 1 == prefixes.len();
        let fault = if word.contains("all-keys") {
            "`all-keys` must stand alone; remove it or the prefixes".into()
        } else if KEYWORDS.contains(word) || matches!(*word, "read" | "release") {
            format!("`{word}` cannot be an operator's prefix; remove it, or add a separator to it")
        } else if word.contains(',') {
            // The advice for an application, a line for each prefix, doesn't work here.
            let word = excerpt(word);
            return Err(format!("the prefix {word} contains a comma; separate prefixes by spaces"));
        } else if word.contains('#') {
            format!("the prefix {} contains #; end the prefix before it", excerpt(word))
        } else if !is_last && KEYWORDS.iter().any(|keyword| word.ends_with(keyword)) {
            format!("the prefix {} ends with a keyword; make it the last prefix", excerpt(word))
        } else {
            continue;
        };
        return Err(format!("if two lines were joined here, separate them. Otherwise, {fault}"));
    }
    Ok(())
}
