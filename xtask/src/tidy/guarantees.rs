//! Checks that code refers to existing guarantees, and that each guarantee names existing code and
//! tests.

use super::{Source, at};
use crate::root::repository;
use std::collections::BTreeSet;

const PAGE: &str = "docs/src/guarantees.md";
/// It names the code and the tests of each guarantee.
const TESTS_PAGE: &str = "docs/internals/guarantee-tests.md";

/// This file has examples of invalid references in its tests.
const SELF: &str = "xtask/src/tidy/guarantees.rs";

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let find = |path| sources.iter().find(|source| source.path == path);
    let (Some(page), Some(tests)) = (find(PAGE), find(TESTS_PAGE)) else {
        return vec![format!("{PAGE} or {TESTS_PAGE} is missing")];
    };
    let mut names = BTreeSet::new();
    let mut errors = Vec::new();
    for (index, name, _) in rows(page) {
        if !names.insert(name) {
            errors.push(at(page, index, &format!("duplicate guarantee `{name}`")));
        }
        if !rows(tests).any(|(_, tested, _)| tested == name) {
            errors.push(at(page, index, &format!("{TESTS_PAGE} has no row for `{name}`")));
        }
    }
    for (index, name, cells) in rows(tests) {
        if !names.contains(name) {
            errors.push(at(tests, index, &format!("{PAGE} has no guarantee `{name}`")));
        }
        let [kept_by, tested_by] = cells[..] else {
            errors.push(at(tests, index, "the columns must be name, kept by, tested by"));
            continue;
        };
        for path in quoted(kept_by).chain(quoted(tested_by)) {
            if !repository().join(path).is_file() {
                errors.push(at(tests, index, &format!("{path} does not exist")));
            }
        }
    }
    for source in sources.iter().filter(|source| source.path != PAGE && source.path != SELF) {
        for (index, line) in source.text.lines().enumerate() {
            for name in references(line).filter(|name| !names.contains(name)) {
                errors.push(at(source, index, &format!("{PAGE} has no guarantee `{name}`")));
            }
        }
    }
    errors
}

/// Returns the index of each row of a page's tables, its name, and its further cells.
fn rows(page: &Source) -> impl Iterator<Item = (usize, &str, Vec<&str>)> {
    page.text.lines().enumerate().filter_map(|(index, line)| {
        let mut cells = line.strip_prefix("| `")?.split(" | ");
        Some((index, cells.next()?.trim_end_matches('`'), cells.collect()))
    })
}

/// Returns the parts in backticks.
fn quoted(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2)
}

/// Returns the names in "guarantee `a`" or "guarantees `a` and `b`".
fn references(line: &str) -> impl Iterator<Item = &str> {
    let rest = line.split_once("uarantee").map_or("", |(_, rest)| rest);
    let rest = rest.strip_prefix('s').unwrap_or(rest);
    let list = if rest.starts_with(" `") { rest } else { "" };
    let end = list.find(|c: char| !(c.is_ascii_lowercase() || " `,-".contains(c)));
    quoted(&list[..end.unwrap_or(list.len())])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_found() {
        let found = |line| references(line).collect::<Vec<_>>();
        assert_eq!(found("//! Guarantee `no-ghosts`."), ["no-ghosts"]);
        assert_eq!(found("// x (guarantees `a-b`, `c` and `d`), see `e`"), ["a-b", "c", "d"]);
        assert!(found("It guarantees that `x` holds.").is_empty());
    }

    #[test]
    fn wrong_names_and_files_are_reported() {
        let source = |path: &str, text: &str| Source { path: path.into(), text: text.into() };
        let promises = "| `good` | It holds. |\n| `untested` | It may hold. |\n";
        let tests = "| `good` | `README.md` | `no/such/file.rs` |\n| `gone` | `README.md` |\n";
        let code = "// Guarantee `good`.\n// Guarantee `bad`.";
        let errors =
            check(&[source(PAGE, promises), source(TESTS_PAGE, tests), source("a.rs", code)]);
        let named = ["`untested`", "no/such/file.rs", "`gone`", "the columns", "`bad`"];
        assert_eq!(errors.len(), named.len(), "{errors:?}");
        for (error, name) in errors.iter().zip(named) {
            assert!(error.contains(name), "{error}");
        }
    }
}
