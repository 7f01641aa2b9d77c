//! Finds the quotes and comments in the value of an env file's variable.

/// Whether the rest of a line is blank or a comment.
pub(super) fn is_end(rest: &str) -> bool {
    matches!(rest.trim_start().chars().next(), None | Some('#'))
}

/// Returns the value's opening quote, if that quote isn't closed on the same line.
pub(super) fn open_quote(value: &str) -> Option<char> {
    let mut rest = value.trim_start().chars();
    let quote = rest.next().filter(|first| "\"'`".contains(*first))?;
    after_quote(rest.as_str(), quote).is_none().then_some(quote)
}

/// Returns the text after the closing `quote`, or `None` if the line has no closing quote.
pub(super) fn after_quote(text: &str, quote: char) -> Option<&str> {
    let mut rest = text.chars();
    loop {
        match rest.next()? {
            // Compose treats `\'` as an escape, but systemd doesn't. We treat it as a closing quote
            // only if the rest of the line is blank or a comment.
            '\\' if quote == '\'' && rest.as_str().strip_prefix(quote).is_some_and(is_end) => {}
            '\\' => drop(rest.next()),
            end if end == quote => return Some(rest.as_str()),
            _ => {}
        }
    }
}

/// Splits an unquoted value from the comment that follows it, which may be empty.
pub(super) fn split_comment(text: &str) -> (&str, &str) {
    let start = text.match_indices('#').find(|(at, _)| text[..*at].ends_with(char::is_whitespace));
    text.split_at(start.map_or(text.len(), |(at, _)| at))
}

/// Returns `text` up to the first comment that isn't in quotes.
pub(super) fn before_comment(text: &str) -> &str {
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let before = &text[..text.len() - rest.len()];
        rest = &rest[first.len_utf8()..];
        match first {
            '#' if before.ends_with(char::is_whitespace) => return before,
            '"' | '\'' => rest = after_quote(rest, first).unwrap_or(rest),
            _ => {}
        }
    }
    text
}

/// Replaces each quoted part of `text` with empty quotes. A quote that isn't closed is plain text.
pub(super) fn without_quoted(mut text: &str) -> String {
    let mut plain = String::new();
    while let Some(first) = text.chars().next() {
        text = &text[first.len_utf8()..];
        plain.push(first);

        // In `don't editNAME='value'`, the second quote opens a value rather than closing anything.
        let opens_value = |after: &str| {
            text[..text.len() - after.len() - 1].ends_with('=')
                && after.starts_with(|next: char| next.is_alphanumeric() || "/.[".contains(next))
        };
        if "\"'`".contains(first)
            && let Some(after) = after_quote(text, first)
            && !opens_value(after)
        {
            text = after;
            plain.push(first);
        }
    }
    plain
}
