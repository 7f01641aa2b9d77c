//! Checks the first line, the width of lines, and line endings.

use super::{Source, at};

/// rustfmt enforces this width only for code, not for comments and strings.
const LINE_WIDTH_MAX: usize = 100;
/// Names that do not describe the content.
const EMPTY_NAMES: &[&str] = &["common", "helpers", "misc", "util", "utils"];

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let mut errors = Vec::new();
    for source in sources {
        if source.path.ends_with(".rs") {
            errors.extend(check_rust(source));
        }
        if !is_data(&source.path) && !source.text.contains('\0') {
            errors.extend(check_text(source));
        }
    }
    errors
}

fn is_data(path: &str) -> bool {
    [".json", ".lock", ".snap", ".svg", ".txt"].iter().any(|ending| path.ends_with(ending))
        || path.contains("/corpus/")
        || path.starts_with("LICENSE")
}

fn check_rust(source: &Source) -> Vec<String> {
    let mut errors = Vec::new();
    if !source.text.starts_with("//! ") {
        errors.push(at(source, 0, "begin the file with a `//!` comment that describes it"));
    }
    for (index, line) in source.text.lines().enumerate() {
        if line.chars().count() > LINE_WIDTH_MAX {
            errors.push(at(source, index, "longer than 100 columns; break the line"));
        }
    }
    let stem = source.path.rsplit('/').next().unwrap_or_default().trim_end_matches(".rs");
    if EMPTY_NAMES.contains(&stem) {
        errors.push(at(source, 0, "name the file after its content"));
    }
    errors
}

fn check_text(source: &Source) -> Vec<String> {
    let mut errors = Vec::new();
    if !source.text.is_empty() && !source.text.ends_with('\n') {
        errors.push(format!("{}: end the file with a newline", source.path));
    }
    if source.text.contains('\r') {
        errors.push(format!("{}: use LF line endings", source.path));
    }
    for (index, line) in source.text.lines().enumerate() {
        // In Markdown, two trailing spaces are a line break. A new paragraph is clearer.
        if line.ends_with([' ', '\t']) {
            errors.push(at(source, index, "remove trailing whitespace"));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(path: &str, text: &str) -> usize {
        check(&[Source { path: path.into(), text: text.into() }]).len()
    }

    #[test]
    fn each_violation_is_reported() {
        assert_eq!(errors("a/b.rs", "//! Job.\n"), 0);
        assert_eq!(errors("a/b.rs", "fn a() {}\n"), 1);
        assert_eq!(errors("a/utils.rs", "//! Job.\n"), 1);
        assert_eq!(errors("a/b.rs", &format!("//! {}\n", "x".repeat(97))), 1);
        assert_eq!(errors("a.md", "text"), 1);
        assert_eq!(errors("a.md", "text \n"), 1);
        assert_eq!(errors("a.md", "text\r\n"), 1);
    }
}
