//! Lists the allowed dependencies between the workspace's crates, so that a new one is noticed in
//! review.

use super::Source;
use crate::process::output;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The dependencies of each crate, without the prefix `ticketing-`.
type Edges = BTreeMap<String, Vec<String>>;

const NORMAL: &[(&str, &[&str])] = &[
    ("auth", &[]),
    ("axum-sale", &["client"]),
    ("benches", &["test-servers", "wire-codec"]),
    ("chaos", &["test-features", "test-servers", "wire-codec"]),
    ("cli", &["auth", "client", "version", "wire-codec"]),
    ("client", &["auth", "wire-codec"]),
    ("conformance", &["test-features", "test-servers"]),
    ("dist", &["cli", "server", "test-features"]),
    ("documents", &["conformance"]),
    ("engine", &["lock-core", "raft-log", "wire-codec"]),
    ("lock-core", &[]),
    ("protobuf-build", &[]),
    ("raft-log", &[]),
    ("server", &["auth", "client", "engine", "lock-core", "raft-log", "version", "wire-codec"]),
    ("table-bench", &[]),
    ("test-features", &["auth"]),
    ("test-models", &["auth", "lock-core", "wire-codec"]),
    ("test-servers", &["auth", "wire-codec"]),
    ("version", &[]),
    ("wire-codec", &[]),
    ("xtask", &["auth", "wire-codec"]),
];

const DEVELOPMENT: &[(&str, &[&str])] = &[
    ("axum-sale", &["conformance", "test-models", "test-servers"]),
    ("cli", &["test-models", "test-servers"]),
    ("client", &["test-models", "test-servers"]),
    ("conformance", &["client"]),
    ("engine", &["test-models"]),
    ("lock-core", &["test-models"]),
    ("raft-log", &["test-models"]),
    ("server", &["test-features", "test-models", "test-servers"]),
    ("table-bench", &["lock-core"]),
];

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    dependencies: Vec<Dependency>,
}

#[derive(Deserialize)]
struct Dependency {
    name: String,
    kind: Option<String>,
}

/// Reports dependencies that are not listed, and listed ones that do not exist.
pub(super) fn check(_: &[Source]) -> Vec<String> {
    let arguments = ["metadata", "--no-deps", "--format-version", "1", "--offline"];
    let Some(json) = output("cargo", &arguments) else {
        return vec!["`cargo metadata` failed; run it to see the error".into()];
    };
    let metadata: Metadata = match serde_json::from_slice(&json) {
        Ok(metadata) => metadata,
        Err(error) => return vec![format!("cargo metadata: {error}")],
    };
    let mut errors = compare("normal", NORMAL, &edges(&metadata, |kind| kind != Some("dev")));
    errors.extend(compare("dev", DEVELOPMENT, &edges(&metadata, |kind| kind == Some("dev"))));
    errors
}

fn edges(metadata: &Metadata, is_wanted: impl Fn(Option<&str>) -> bool) -> Edges {
    let is_in_workspace = |name: &str| metadata.packages.iter().any(|package| package.name == name);
    let mut edges = Edges::new();
    for package in &metadata.packages {
        let mut targets: Vec<String> = package
            .dependencies
            .iter()
            .filter(|edge| is_in_workspace(&edge.name) && is_wanted(edge.kind.as_deref()))
            .map(|edge| short(&edge.name))
            .collect();
        targets.sort();
        targets.dedup();
        edges.insert(short(&package.name), targets);
    }
    edges
}

fn short(name: &str) -> String {
    name.strip_prefix("ticketing-").unwrap_or(name).to_owned()
}

fn compare(kind: &str, listed: &[(&str, &[&str])], actual: &Edges) -> Vec<String> {
    let mut errors = Vec::new();
    for (name, targets) in actual {
        let expected = listed.iter().find(|(crate_name, _)| crate_name == name);
        let expected = expected.map_or(&[][..], |(_, targets)| targets);
        if targets != expected {
            errors.push(format!(
                "{name}: {kind} dependencies are {targets:?}, but {expected:?} are listed; \
                 remove the dependency or change xtask/src/tidy/edges.rs"
            ));
        }
    }
    for (name, _) in listed {
        if !actual.contains_key(*name) {
            errors.push(format!(
                "{name}: listed in xtask/src/tidy/edges.rs, but there is no such crate"
            ));
        }
    }
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_and_additional_dependencies_are_reported() {
        let actual = Edges::from([("a".into(), vec!["b".into()]), ("b".into(), vec![])]);
        assert_eq!(compare("normal", &[("a", &["b"]), ("b", &[])], &actual).len(), 0);
        assert_eq!(compare("normal", &[("a", &[]), ("b", &[])], &actual).len(), 1);
        assert_eq!(compare("normal", &[("a", &["b"]), ("b", &["a"])], &actual).len(), 1);
        assert_eq!(compare("normal", &[("a", &["b"]), ("c", &[])], &actual).len(), 1);
    }
}
