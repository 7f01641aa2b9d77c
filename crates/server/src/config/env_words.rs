//! Finds the words, quotes and comments in the value of an env file's variable.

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

/// Whether the whole word is inside one pair of quotes.
pub(super) fn is_quoted(word: &str) -> bool {
    let mut rest = word.chars();
    let quote = rest.next().filter(|first| "\"'`".contains(*first));
    quote.and_then(|quote| after_quote(rest.as_str(), quote)).is_some_and(is_end)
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

/// Splits a value as a shell does, up to a comment. The words keep their quotes, and only the first
/// may be empty.
pub(super) fn words(value: &str) -> Vec<&str> {
    let mut quote = None;
    let mut is_escaped = false;
    let is_gap = |each: char| {
        match (std::mem::take(&mut is_escaped), quote, each) {
            (true, ..) => {}
            (_, None | Some('"'), '\\') => is_escaped = true,
            (_, Some(open), _) => quote = Some(open).filter(|open| *open != each),
            (_, None, '"' | '\'') => quote = Some(each),
            (_, None, _) => return each.is_whitespace() || each == ';',
        }
        false
    };
    let mut words = value.split(is_gap);
    let first = words.next();
    let further = words.filter(|word| !word.is_empty()).take_while(|word| !word.starts_with('#'));
    first.into_iter().chain(further).collect()
}

/// Replaces each quoted part of `text` with empty quotes. A quote that isn't closed is plain text.
pub(super) fn without_quoted(mut text: &str) -> String {
    let mut plain = String::new();
    while let Some(first) = text.chars().next() {
        text = &text[first.len_utf8()..];
        plain.push(first);
        if let Some(after) = "\"'`".contains(first).then(|| after_quote(text, first)).flatten() {
            text = after;
            plain.push(first);
        }
    }
    plain
}
