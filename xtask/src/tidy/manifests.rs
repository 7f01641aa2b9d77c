//! Checks that documents match the manifest, and that every dependency is used.

use super::Source;

const DEPENDENCIES_PAGE: &str = "docs/internals/dependencies.md";

pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let text = |path: &str| sources.iter().find(|source| source.path == path).map(|s| &*s.text);
    let manifest = text("Cargo.toml").unwrap_or_default();
    let mut errors = check_version(manifest, text("README.md").unwrap_or_default());
    let purposes = text(DEPENDENCIES_PAGE).unwrap_or_default();
    for name in dependencies(manifest) {
        if !purposes.contains(&format!("`{name}`")) {
            errors.push(format!("{name}: add its purpose to {DEPENDENCIES_PAGE}"));
        }
        if !sources.iter().any(|source| uses(source, name)) {
            errors.push(format!("{name}: no crate uses it; remove it from Cargo.toml"));
        }
    }
    errors
}

fn check_version(manifest: &str, readme: &str) -> Vec<String> {
    let Some(version) = value(manifest, "rust-version") else {
        return vec!["Cargo.toml has no rust-version".into()];
    };
    let sentence = format!("Rust {version} or newer");
    if readme.contains(&sentence) {
        return Vec::new();
    }
    vec![format!("README.md must contain \"{sentence}\", the rust-version in Cargo.toml")]
}

/// Returns the value of `name = "value"`.
fn value<'a>(manifest: &'a str, name: &str) -> Option<&'a str> {
    let line = manifest.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(" = "))?;
    Some(line.trim_matches('"'))
}

/// Returns the external dependencies in `[workspace.dependencies]`.
fn dependencies(manifest: &str) -> impl Iterator<Item = &str> {
    let (_, section) = manifest.split_once("[workspace.dependencies]\n").unwrap_or_default();
    let section = section.split("\n[").next().unwrap_or_default();
    section
        .lines()
        .filter_map(|line| line.split_once(" = "))
        .map(|(name, _)| name)
        .filter(|name| !name.starts_with("ticketing-"))
}

/// Tells whether a crate's manifest uses that dependency.
fn uses(source: &Source, name: &str) -> bool {
    let is_dependency = |line: &str| {
        line.strip_prefix(name).is_some_and(|rest| {
            rest.starts_with(".workspace") || rest.starts_with(" = { workspace")
        })
    };
    source.path.ends_with("/Cargo.toml") && source.text.lines().any(is_dependency)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(readme: &str, purposes: &str, member: &str) -> usize {
        let source = |path: &str, text: &str| Source { path: path.into(), text: text.into() };
        let manifest = "[workspace.package]\nrust-version = \"1.90\"\n\n\
                        [workspace.dependencies]\nticketing-a = { path = \"a\" }\nring = \"1\"\n\n\
                        [profile.dev]\ndebug = 0\n";
        check(&[
            source("Cargo.toml", manifest),
            source("README.md", readme),
            source(DEPENDENCIES_PAGE, purposes),
            source("a/Cargo.toml", member),
        ])
        .len()
    }

    #[test]
    fn wrong_versions_and_unused_or_unexplained_dependencies_are_reported() {
        let used = "[dependencies]\nring.workspace = true\n";
        assert_eq!(errors("Rust 1.90 or newer.", "| `ring` |", used), 0);
        assert_eq!(errors("Rust 1.85 or newer.", "| `ring` |", used), 1);
        assert_eq!(errors("Rust 1.90 or newer.", "ring", used), 1);
        assert_eq!(errors("Rust 1.90 or newer.", "| `ring` |", "[dependencies]\n"), 1);
    }
}
