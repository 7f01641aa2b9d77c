//! Compares a command's output with what the page shows. Numbers may differ, a line `...` matches
//! any number of lines, and `…` matches any text within a line.

const ANY_LINES: &str = "...";
const ANY_TEXT: char = '…';

/// Compares the whole output.
pub(super) fn is_shown(shown: &[String], seen: &str) -> bool {
    let seen: Vec<String> = seen.lines().map(without_numbers).collect();
    let shown: Vec<String> = shown.iter().map(|line| without_numbers(line)).collect();
    are_lines(&shown, &seen)
}

/// Compares the output of a command that continues. There may be more lines, also in between:
/// several programs can write to the same terminal.
pub(super) fn has_begun(shown: &[String], seen: &str) -> bool {
    let any = || ANY_LINES.to_owned();
    let shown: Vec<_> =
        shown.iter().flat_map(|line| [any(), line.clone()]).chain([any()]).collect();
    is_shown(&shown, seen)
}

fn are_lines(shown: &[String], seen: &[String]) -> bool {
    match shown.split_first() {
        None => seen.is_empty(),
        Some((first, rest)) if first == ANY_LINES => {
            (0..=seen.len()).any(|count| are_lines(rest, &seen[count..]))
        }
        Some((first, rest)) => seen
            .split_first()
            .is_some_and(|(line, others)| is_line(first, line) && are_lines(rest, others)),
    }
}

/// The parts between wildcards must occur in order, the first and the last one at the line's ends.
fn is_line(shown: &str, seen: &str) -> bool {
    let Some((start, rest)) = shown.split_once(ANY_TEXT) else {
        return shown == seen;
    };
    let Some(mut seen) = seen.strip_prefix(start) else {
        return false;
    };
    let mut parts: Vec<&str> = rest.split(ANY_TEXT).collect();
    let end = parts.pop().unwrap_or_default();
    for part in parts {
        let Some(at) = seen.find(part) else {
            return false;
        };
        seen = &seen[at + part.len()..];
    }
    seen.ends_with(end)
}

/// Replaces each number by `0`, including points, colons and commas between its digits.
fn without_numbers(line: &str) -> String {
    let mut text = String::new();
    let mut rest = line.trim_end();
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        text.push_str(&rest[..start]);
        text.push('0');
        rest = &rest[start..];
        let end = rest.find(|c: char| !c.is_ascii_digit() && !",.:".contains(c));
        rest = rest[..end.unwrap_or(rest.len())]
            .rfind(|c: char| c.is_ascii_digit())
            .map_or(rest, |last| &rest[last + 1..]);
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(shown: &str, seen: &str) -> bool {
        is_shown(&shown.lines().map(str::to_owned).collect::<Vec<_>>(), seen)
    }

    #[test]
    fn numbers_may_differ_and_nothing_else() {
        assert!(check("took 0.19 ms, token 18.", "took 12 ms, token 7.\n"));
        assert!(check("127.0.0.1:5225", "127.0.0.1:40123"));
        assert!(!check("took 1 ms", "took 1 s"));
        assert!(!check("a", "a\nb"));
        assert!(!check("a\nb", "a"));
        assert!(!check("number 1", "number"));
    }

    #[test]
    fn wildcards_stand_for_lines_and_text() {
        assert!(check("a\n...\nz", "a\nb\nc\nz"));
        assert!(check("...", ""));
        assert!(!check("a\n...\nz", "a\nz\nb"));
        assert!(check("id=…, x=….", "id=abc, x=d."));
        assert!(!check("id=…, x=…!", "id=abc, x=d."));
    }

    #[test]
    fn an_output_that_continues_may_have_more_lines() {
        assert!(has_begun(&["ready".into()], "ready\nmore\n"));
        assert!(has_begun(&["a 1".into(), "a 2".into()], "a 2\nwarning\na 1\n"));
        assert!(!has_begun(&["ready".into()], "read"));
    }
}
