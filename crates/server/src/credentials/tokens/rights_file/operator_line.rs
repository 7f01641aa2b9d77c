//! Parses the line `operator NAME RIGHT TOKEN-FILE KEYS`. It has no defaults, so a forgotten word
//! never widens an operator's rights.

use super::{check_name, prefix_warning, token_path};
use crate::config::{check_prefix, resembles_all_keys};
use std::path::{Path, PathBuf};

const EXAMPLE: &str = "operator carol read carol.token shop/";
const ALL_KEYS: &str = "all-keys";

/// A parsed `operator` line. Its token file hasn't been read yet.
#[derive(Clone)]
pub(super) struct OperatorLine {
    pub(super) line: usize,
    pub(super) name: String,
    pub(super) may_release: bool,
    /// Empty if `mistake` is set. The operator then has no keys.
    pub(super) prefixes: Vec<String>,
    pub(super) token_path: PathBuf,
    /// Why it is unclear which keys were meant. If this made the rights file invalid, a reload
    /// would leave the operator with the keys that the edit may have been meant to take away.
    mistake: Option<&'static str>,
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
        let (prefixes, mistake) = match keys {
            [] => return Err(incomplete()),
            [ALL_KEYS] => (vec![String::new()], None),
            [list] if list.split(',').any(str::is_empty) => (Vec::new(), Some("a prefix is empty")),
            [list] => {
                let prefixes = list.split(',').enumerate().map(operators_prefix);
                (prefixes.collect::<Result<_, _>>()?, None)
            }
            _ => (Vec::new(), Some("more than one word follows its token file")),
        };

        Ok(Self { line, name: (*name).into(), may_release, prefixes, token_path, mistake })
    }

    /// Warnings about unclear keys, and about prefixes that probably match none of the intended
    /// keys.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        let no_keys = self.mistake.map(|mistake| {
            format!(
                "operator {} has no keys, because {mistake}; to revoke this operator, delete its \
                 line. To give it keys, write only its prefixes after the token file, without \
                 spaces, as in shop/,order-",
                self.name
            )
        });

        let of_prefixes = self.prefixes.iter().enumerate().filter_map(|(at, prefix)| {
            let (mistake, remedy) = if resembles_all_keys(prefix) {
                ("looks like a misspelling of `all-keys`", "for every key, use only `all-keys`")
            } else if prefix.contains(';') {
                ("contains a semicolon", "separate prefixes with commas")
            } else {
                return prefix_warning(&subject(at), prefix);
            };
            Some(format!("{} {mistake}, but it will be matched literally; {remedy}", subject(at)))
        });
        no_keys.into_iter().chain(of_prefixes)
    }
}

/// What messages call the prefix with the index `at`, since they must not quote it.
fn subject(at: usize) -> String {
    format!("the prefix at position {}", at + 1)
}

fn incomplete() -> String {
    format!(
        "`operator` needs a name, `read` or `release`, a token file, and prefixes or `all-keys`, \
         as in `{EXAMPLE}`"
    )
}

/// Checks the prefix with the index `at`. A line that is appended to a file without a final newline
/// sticks to the last prefix, and `all-keys` or a comment can do so without adding a word.
fn operators_prefix((at, prefix): (usize, &str)) -> Result<String, String> {
    let subject = subject(at);
    let (fault, remedy) = if prefix.contains(ALL_KEYS) {
        ("`all-keys` does not stand alone".into(), "keep only it or only the prefixes")
    } else if prefix.contains('#') {
        (format!("{subject} contains #"), "end the prefix before the #")
    } else {
        return check_prefix(&subject, prefix).map(|()| prefix.into());
    };
    Err(format!("{fault}; if two lines were joined, separate them, or else {remedy}"))
}
