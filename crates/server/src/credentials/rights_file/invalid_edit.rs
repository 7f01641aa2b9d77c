//! What an invalid rights file revokes. Like a bad token file, it adds nothing, but a line that was
//! deleted or commented out on purpose stops working.

use super::{RightsFile, TokenLine, words};
use std::collections::BTreeSet;
use ticketing_auth::{TOKEN_SIZE_BYTES_MIN, decode, trimmed_lines};

impl RightsFile {
    /// Returns what stays in force if this file is replaced with the invalid `content`.
    pub(in crate::credentials) fn without_deleted_lines(&self, content: &[u8]) -> Self {
        let text = decode(content).unwrap_or_default();
        let lines: BTreeSet<_> = trimmed_lines(&text).map(|line| words(line).join(" ")).collect();
        let is_edited = self.sections.iter().any(|section| {
            let occurs =
                |(_, line): &_| matches!(line, TokenLine::Token(it) if it.occurs_in(&text));
            lines.contains(&format!("application {}", section.name))
                || section.tokens.iter().any(occurs)
        });
        let has_deletions = is_edited && !self.is_cut_off_in(&text);
        let changed = self.applications_with_new_tokens(&text);
        let spaced = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
        let with_comments = Vec::from_iter(trimmed_lines(&text).map(spaced));

        let mut rest = self.clone();
        let mut stays = |number, is_replaced: bool| {
            let line = &self.granting_lines[&number];
            let is_commented_out =
                || with_comments.iter().any(|it| it.find(line).is_some_and(|at| at > 0));
            let is_deleted = has_deletions && !is_replaced;
            let stays = lines.contains(line) || !(is_deleted || is_commented_out());
            if !stays {
                rest.granting_lines.remove(&number);
            }
            stays
        };
        for section in &mut rest.sections {
            // The new token can't take effect yet, so the application would be locked out.
            let is_replaced = changed.contains(&*section.name);
            section.tokens.retain(|(line, _)| stays(*line, is_replaced));
        }
        // An operator's line may have been changed to take a right away.
        rest.operators.retain(|operator| stays(operator.line, false));
        rest
    }

    /// Whether `text` ends before its last application's keys, or in the middle of a line.
    fn is_cut_off_in(&self, text: &str) -> bool {
        let keywords = trimmed_lines(text).filter_map(|line| line.split_whitespace().next());
        let is_within = |word: &&str| word.starts_with("token") || *word == "connections";
        let last = keywords.filter(|word| !is_within(word) && !word.starts_with('#')).last();

        let end = text.rsplit(['\n', '\r']).next().unwrap_or_default().trim();
        let known = self.granting_lines.values().map(String::as_str);
        let mut known = known.chain(["all-keys", "application ", "connections ", "prefix "]);
        last == Some("application")
            || !end.is_empty() && known.any(|line| line != end && line.starts_with(end))
    }

    /// The applications to which `text` gives a new token line, even a misspelt one.
    fn applications_with_new_tokens<'a>(&self, text: &'a str) -> BTreeSet<&'a str> {
        let known = BTreeSet::from_iter(self.granting_lines.values());
        let (mut application, mut names) = ("", BTreeSet::new());
        for words in trimmed_lines(text).map(words) {
            match words[..] {
                ["application", name, ..] => application = name,
                ["token", value] if value.len() < TOKEN_SIZE_BYTES_MIN => {}
                [first, _] if first.starts_with("token") && !known.contains(&words.join(" ")) => {
                    names.insert(application);
                }
                _ => {}
            }
        }
        names
    }
}
