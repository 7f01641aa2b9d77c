//! Checks that a type's own methods lie in a handful of files. A type that spreads further has
//! fields that all those files can change.

use super::Source;
use super::imports::Modules;
use std::collections::{BTreeMap, BTreeSet};

/// `Engine` has this many, one of them for clusters.
const FILE_COUNT_MAX: usize = 6;

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let mut files = BTreeMap::<_, BTreeSet<_>>::new();
    let directories = sources.iter().filter_map(|source| source.path.strip_suffix("lib.rs"));
    let is_product = |path: &&str| path.starts_with("crates/") && !path.starts_with("crates/test-");
    for directory in directories.filter(is_product) {
        for file in Modules::read(sources, directory).files() {
            let path = format!("{directory}{file}");
            let source = sources.iter().filter(|source| source.path == path);
            for name in source.flat_map(|source| source.text.lines()).filter_map(implemented) {
                files.entry((directory, name)).or_default().insert(file);
            }
        }
    }
    files.retain(|_, files| files.len() > FILE_COUNT_MAX);
    let error = |((directory, name), files)| {
        format!(
            "{directory}: `{name}` has methods in more than {FILE_COUNT_MAX} files, {files:?}; \
             make a part of it a type with private fields"
        )
    };
    files.into_iter().map(error).collect()
}

/// Returns the name of the type if the line begins an `impl` without a trait.
fn implemented(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("impl").filter(|_| !line.contains(" for "))?;
    let (_, rest) = rest.split_once(if rest.starts_with('<') { "> " } else { " " })?;
    rest.split(['<', ' ']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_more_file_is_reported_unless_it_has_only_traits_or_tests() {
        let errors = |declaration: &str, last: &str| {
            let source = |file: &str, text: &str| Source {
                path: format!("crates/c/src/{file}.rs"),
                text: text.into(),
            };
            let allowed = (0..FILE_COUNT_MAX).map(|n| source(&format!("a{n}"), "impl T<u8> {"));
            let others = [source("lib", declaration), source("f", last)];
            check(&allowed.chain(others).collect::<Vec<_>>()).len()
        };
        assert_eq!(errors("mod f;", "impl<L: Into<u8>> T<L> {"), 1);
        assert_eq!(errors("mod f;", "impl U {"), 0);
        assert_eq!(errors("mod f;", "impl Drop for T<u8> {"), 0);
        assert_eq!(errors("#[cfg(test)]\nmod f;", "impl T<u8> {"), 0);
    }
}
