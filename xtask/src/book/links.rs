//! Rewrites the inline links of a Markdown text, and leaves its code alone.

/// What a link becomes.
pub(super) enum Destination {
    /// A link to this address.
    Link(String),
    /// The link's text, followed by this path, since the reader has to open the file in a clone.
    File(String),
}

/// Replaces each link with the destination of its target.
pub(super) fn rewrite(text: &str, destination: impl Fn(&str) -> Destination) -> String {
    let mut written = String::new();
    // The positions in `written` of the brackets that are still open.
    let mut brackets = Vec::new();
    let mut rest = text;

    while let Some(start) = rest.find(['`', '\\', '[', ']']) {
        written.push_str(&rest[..start]);
        rest = &rest[start..];

        if rest.starts_with('[') {
            brackets.push(written.len());
        } else if rest.starts_with(']')
            && let Some(bracket) = brackets.pop()
            && let Some((target, after)) = rest.strip_prefix("](").and_then(|it| it.split_once(')'))
        {
            let label = written.split_off(bracket).split_off(1);
            written.push_str(&link(&label, destination(target)));
            rest = after;
            continue;
        }

        let (piece, after) = rest.split_at(piece_size_bytes(rest));
        written.push_str(piece);
        rest = after;
    }
    written + rest
}

fn link(label: &str, destination: Destination) -> String {
    match destination {
        Destination::Link(address) => format!("[{label}]({address})"),
        Destination::File(path) => format!("{label} (`{path}` in the repository)"),
    }
}

/// The size of the code, the escaped character or the bracket with which `text` begins.
fn piece_size_bytes(text: &str) -> usize {
    if let Some(escaped) = text.strip_prefix('\\') {
        return 1 + escaped.chars().next().map_or(0, char::len_utf8);
    }

    // Both a code span and a code block end with as many backticks as they begin with.
    let code = text.trim_start_matches('`');
    match &text[..text.len() - code.len()] {
        "" => 1,
        fence => fence.len() + code.find(fence).map_or(0, |end| end + fence.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(text: &str) -> String {
        rewrite(text, |target| Destination::Link(target.to_uppercase()))
    }

    #[test]
    fn a_label_may_contain_code_brackets_and_line_breaks() {
        assert_eq!(rewritten("[`a]`\nb](c), [d [é]](f)"), "[`a]`\nb](C), [d [é]](F)");
    }

    #[test]
    fn code_and_other_brackets_stay() {
        for text in ["`[a](b)`", "``` c\n`\n[](int a)\n```\n", "\\[a](b)", "[a] (b) ](c) [", "\\"] {
            assert_eq!(rewritten(text), text);
            assert_eq!(rewritten(&format!("{text} [x](y)")), format!("{text} [x](Y)"));
        }
    }
}
