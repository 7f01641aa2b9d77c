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
                check_single_line(keys)?;
                keys.iter().map(|word| operators_prefix(word)).collect::<Result<_, _>>()?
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
fn check_single_line(prefixes: &[&str]) -> Result<(), String> {
    for (at, word) in prefixes.iter().enumerate() {
        let is_last = at + 1 == prefixes.len();
        let (fault, remedy) = if word.contains("all-keys") {
            ("`all-keys` does not stand alone".into(), "keep only it or only the prefixes")
        } else if KEYWORDS.contains(word) || matches!(*word, "read" | "release") {
            (format!("`{word}` is among the prefixes"), "remove that word")
        } else if word.contains('#') {
            (format!("the prefix {} contains #", excerpt(word)), "end the prefix before the #")
        } else if !is_last && KEYWORDS.iter().any(|keyword| word.ends_with(keyword)) {
            (format!("the prefix {} ends with a keyword", excerpt(word)), "list that prefix last")
        } else {
            continue;
        };
        return Err(format!("{fault}; if two lines were joined, separate them, or else {remedy}"));
    }
    Ok(())
}

fn operators_prefix(word: &str) -> Result<String, String> {
    // The words of such a comment would give the operator more keys.
    if word.starts_with("//") || word.starts_with(';') {
        return Err(format!("{} looks like a comment; begin a comment with #", excerpt(word)));
    }
    // The advice that `prefix` gives for a comma, a line for each prefix, only suits applications.
    if word.contains(',') {
        let word = excerpt(word);
        return Err(format!("the prefix {word} contains a comma; separate prefixes with spaces"));
    }
    prefix(word)
}
