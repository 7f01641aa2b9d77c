//! Parses the line `operator NAME RIGHT TOKEN-FILE KEYS`. It has no defaults, so a forgotten word
//! never widens an operator's rights.

use super::{check_name, prefix_warning, token_path};
use crate::config::{check_prefix, resembles_all_keys};
use std::path::{Path, PathBuf};

const EXAMPLE: &str = "operator carol read carol.token shop/";
/// The words with which the lines of a rights file begin.
const KEYWORDS: [&str; 7] =
    ["all-keys", "application", "connections", "operator", "prefix", "token", "token-file"];
const DASHES: [char; 3] = ['-', '–', '—'];
/// The kinds of quotes, each with the characters that word processors substitute for it.
const QUOTES: [&[char]; 3] = [&['"', '“', '”', '„', '«', '»'], &['\'', '‘', '’'], &['`']];

/// A parsed `operator` line. Its token file hasn't been read yet.
pub(in crate::credentials) struct OperatorLine {
    pub(in crate::credentials) line: usize,
    pub(in crate::credentials) name: String,
    pub(in crate::credentials) may_release: bool,
    /// Empty if a remark follows the token file directly. The operator then has no keys.
    pub(in crate::credentials) prefixes: Vec<String>,
    pub(super) token_path: PathBuf,
    /// Whether the prefixes are followed by a remark without `#`, which is ignored.
    has_remark: bool,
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
        let remark = remark_start(keys);
        // `all-keys (except billing)` must not get every key, so this matches the remark too.
        let prefixes = match keys {
            [] => return Err(incomplete()),
            ["all-keys"] => vec![String::new()],
            _ => {
                let keys = &keys[..remark.unwrap_or(keys.len())];
                check_single_line(keys)?;
                let prefixes = keys.iter().enumerate().map(|(at, word)| operators_prefix(at, word));
                prefixes.collect::<Result<_, _>>()?
            }
        };

        let has_remark = remark.is_some();
        Ok(Self { line, name: (*name).into(), may_release, prefixes, token_path, has_remark })
    }

    /// Warnings about a remark, and about prefixes that probably match none of the intended keys.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let remark = self.has_remark.then(|| {
            format!(
                "{} looks like the start of a remark, so it is ignored with the rest of the line; \
                 put a remark after the last prefix, and begin it with #",
                subject(self.prefixes.len())
            )
        });

        let of_prefixes = self.prefixes.iter().enumerate().filter_map(|(at, prefix)| {
            let (mistake, remedy) = if resembles_all_keys(prefix) {
                ("looks like a misspelling of `all-keys`", "for every key, use only `all-keys`")
            } else if prefix.contains(';') {
                ("contains a semicolon", "separate prefixes with spaces only")
            } else {
                return prefix_warning(&subject(at), prefix);
            };
            Some(format!("{} {mistake}, but it will be matched literally; {remedy}", subject(at)))
        });
        remark.into_iter().chain(of_prefixes)
    }
}

/// What messages call the prefix with the index `at`, since they must not quote it.
fn subject(at: usize) -> String {
    format!("the prefix at position {}", at + 1)
}

/// Finds the first word that is only dashes, or has an unmatched bracket or quote. A brace only
/// counts if a later word closes it, because `{user:` is a prefix of keys such as `{user:1}:cart`.
fn remark_start(words: &[&str]) -> Option<usize> {
    let count = |word: &str, character: char| word.matches(character).count();
    let last_closed = words.iter().rposition(|word| count(word, '}') > count(word, '{'));

    words.iter().enumerate().position(|(at, word)| {
        word.chars().all(|each| DASHES.contains(&each))
            || count(word, '(') != count(word, ')')
            || count(word, '[') != count(word, ']')
            || count(word, '{') > count(word, '}') && Some(at) < last_closed
            || QUOTES.iter().any(|quotes| word.matches(*quotes).count() % 2 == 1)
    })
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
            (format!("{} contains #", subject(at)), "end the prefix before the #")
        } else if !is_last && KEYWORDS.iter().any(|keyword| word.ends_with(keyword)) {
            (format!("{} ends with a keyword", subject(at)), "list that prefix last")
        } else {
            continue;
        };
        return Err(format!("{fault}; if two lines were joined, separate them, or else {remedy}"));
    }
    Ok(())
}

fn operators_prefix(at: usize, word: &str) -> Result<String, String> {
    let subject = subject(at);
    // The words of such a comment would give the operator more keys.
    if word.starts_with("//") || word.starts_with(';') {
        return Err(format!("{subject} looks like a comment; begin a comment with #"));
    }
    if word.contains(',') {
        return Err(format!("{subject} contains a comma; separate prefixes with spaces"));
    }
    check_prefix(&subject, word).map(|()| word.into())
}
