//! Checks that each of the server's log statements names a listed target. The default target is the
//! module's path, so moving a file would break operators' filters.

use super::imports::tokens;
use super::{Source, at};

const DIRECTORY: &str = "crates/server/src/";
const LIST: &str = "crates/server/src/log_targets.rs";
/// The macros of `tracing` that take a target, apart from the `_span` and `_enabled` variants.
const MACROS: [&str; 8] = ["debug", "enabled", "error", "event", "info", "span", "trace", "warn"];

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let list = sources.iter().find(|source| source.path == LIST).map_or("", |list| &list.text);
    let is_listed = |arguments: &[&str]| match arguments {
        ["target", ":", "log_targets", "::", name, ..] => list.contains(&format!("const {name}:")),
        _ => false,
    };
    let is_checked = |it: &&Source| it.path.starts_with(DIRECTORY) && it.path.ends_with(".rs");
    let error = format!("begin with `target: log_targets::NAME`, using a constant from {LIST}");

    let mut errors = Vec::new();
    for source in sources.iter().filter(is_checked) {
        let (line_indexes, words): (Vec<_>, Vec<_>) = tokens(&source.text).into_iter().unzip();
        for (start, line_index) in line_indexes.into_iter().enumerate() {
            if let [name, "!", "(" | "[" | "{", arguments @ ..] = &words[start..]
                && MACROS.contains(&name.trim_end_matches("_span").trim_end_matches("_enabled"))
                && !is_listed(arguments)
            {
                errors.push(at(source, line_index, &error));
            }
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_count(text: &str) -> usize {
        let list = Source { path: LIST.into(), text: "const STOP: &str = \"a\";".into() };
        check(&[list, Source { path: format!("{DIRECTORY}a.rs"), text: text.into() }]).len()
    }

    #[test]
    fn a_statement_without_a_listed_target_is_refused() {
        for text in [
            "info!(\"a\")",
            "tracing::warn!(target: \"b\", \"a\")",
            "error!(target: log_targets::OTHER, \"a\")",
            "enabled!(Level::INFO)",
            "debug_span!(\"a\")",
        ] {
            assert_eq!(error_count(text), 1, "{text}");
        }
    }

    #[test]
    fn listed_targets_and_other_code_pass() {
        assert_eq!(error_count("info!(\n    target: log_targets::STOP,\n    \"a\"\n)"), 0);
        assert_eq!(error_count("// info!()\ncompile_error!(\"warn!()\"); error != 1"), 0);
    }
}
