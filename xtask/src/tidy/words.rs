//! Finds leftovers, banned words, and paths that exist only on one machine.

use super::{Source, at};

/// This file contains all of them.
const SELF: &str = "xtask/src/tidy/words.rs";

/// Each word with its replacement.
const BANNED: &[(&str, &str)] = &[
    ("blacklist", "deny list"),
    ("fence token", "fencing token"),
    ("whitelist", "allow list"),
    ("slave", "follower"),
];

/// These must be gone before a change lands.
const LEFTOVERS: &[&str] = &["dbg!(", "todo!(", "unimplemented!(", "FIXME", "TODO", "XXX", "HACK"];

/// Beginnings of paths that exist only on one machine.
const MACHINE_PATHS: &[&str] = &["/root", "/home/", "/Users/"];

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let mut errors = Vec::new();
    for source in sources.iter().filter(|source| source.path != SELF && !is_foreign(&source.path)) {
        for (index, line) in source.text.lines().enumerate() {
            errors.extend(check_line(line).iter().map(|text| at(source, index, text)));
        }
    }
    errors
}

/// Tells whether a file's text is not written by us.
fn is_foreign(path: &str) -> bool {
    path.starts_with("LICENSE") || path.ends_with(".lock") || path.ends_with("package-lock.json")
}

fn check_line(line: &str) -> Vec<String> {
    let mut errors = Vec::new();
    let lower = line.to_lowercase();
    for (word, replacement) in BANNED {
        if lower.contains(word) {
            errors.push(format!("write \"{replacement}\" instead of \"{word}\""));
        }
    }
    for leftover in LEFTOVERS {
        if contains_word(line, leftover) {
            errors.push(format!("leftover {leftover}; finish or remove it"));
        }
    }
    for path in MACHINE_PATHS {
        if contains_word(line, path) {
            errors.push(format!("{path} exists only on one machine; use a relative path"));
        }
    }
    if line.starts_with("<<<<<<< ") || line.starts_with(">>>>>>> ") {
        errors.push("unresolved merge conflict".into());
    }
    errors
}

/// Tells whether `line` contains `word` and not only as a part of a longer word or path.
fn contains_word(line: &str, word: &str) -> bool {
    let is_letter = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(word).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let after = line[at + word.len()..].chars().next();
        let continues_before = before.is_some_and(|c| is_letter(c) || ".}~$".contains(c));
        let continues_after = word.ends_with(is_letter) && after.is_some_and(is_letter);
        !continues_before && !continues_after
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_words_are_found() {
        for line in ["// TODO: later", "a /home/x", "dbg!(a)", "a Whitelist", "<<<<<<< main"] {
            assert_eq!(check_line(line).len(), 1, "{line}");
        }
        for line in ["mktodo", "TODOS_COUNT", "./home/x", "from/home/", "/roots", "a < b"] {
            assert_eq!(check_line(line).len(), 0, "{line}");
        }
    }
}
