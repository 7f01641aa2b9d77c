//! An invalid rights file adds nothing, but a line that it no longer has stops working.

use super::{RightsFile, words};
use std::collections::BTreeSet;
use ticketing_auth::trimmed_lines;

/// The words of each line, with the name of the application that it belongs to.
pub(super) fn owned_lines(text: &str) -> Vec<(String, String)> {
    let mut owner = "";
    let own = |words: Vec<_>| {
        match words[..] {
            ["application", name] => owner = name,
            ["application" | "operator", ..] => owner = "",
            _ => {}
        }
        (owner.to_owned(), words.join(" "))
    };
    trimmed_lines(text).map(words).map(own).collect()
}

impl RightsFile {
    /// Drops each line that the invalid `content` doesn't have, or has for another application. A
    /// `connections` line stays, because dropping it would allow more.
    pub(in crate::credentials::tokens) fn drop_deleted_lines(&mut self, content: &[u8]) {
        let edited = BTreeSet::from_iter(owned_lines(&String::from_utf8_lossy(content)));
        let stays = |number: usize| edited.contains(&self.lines[number - 1]);

        for section in &mut self.sections {
            section.prefixes.retain(|(line, _)| stays(*line));
            // Open connections lose a prefix at once, but a token only after the grace period. So a
            // typo in an application's only prefix leaves time to save its long holds.
            section.tokens.retain(|(line, _)| stays(*line) && !section.prefixes.is_empty());
        }
        self.operators.retain(|operator| stays(operator.line));
    }
}
