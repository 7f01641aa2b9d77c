//! Decides where a file of the repository is found in the book.

use super::links::Destination;

pub(super) const SUMMARY: &str = "docs/src/SUMMARY.md";
const HANDBOOK: &str = "docs/src/";
/// The host in `project.toml` until the project is published.
const PLACEHOLDER_HOST: &str = "ticketing.example";

/// The files that are pages of the book. All paths begin at the root of the repository.
pub(super) struct Pages<'a> {
    sources: Vec<String>,
    /// The address of the repository's files, or `None` while that is a placeholder.
    files: Option<&'a str>,
}

impl<'a> Pages<'a> {
    pub(super) fn new(sources: Vec<String>, files: &'a str) -> Self {
        Self { sources, files: Some(files).filter(|files| !files.contains(PLACEHOLDER_HOST)) }
    }

    /// Where a link to `target` in the file `source` leads in the book.
    pub(super) fn destination(&self, source: &str, target: &str) -> Destination {
        let (path, anchor) = target.split_at(target.find('#').unwrap_or(target.len()));
        if path.is_empty() || path.contains(':') {
            return Destination::Link(target.to_owned());
        }

        let path = resolve(source, path);
        if path.starts_with(HANDBOOK) || self.sources.contains(&path) {
            return Destination::Link(name(&path) + anchor);
        }

        match self.files {
            Some(files) => Destination::Link(format!("{files}/{path}{anchor}")),
            None => Destination::File(path),
        }
    }
}

/// The name of a file in the book. A README is named after its folders, as in `go-gocron.md`.
pub(super) fn name(path: &str) -> String {
    if let Some(name) = path.strip_prefix(HANDBOOK) {
        return name.to_owned();
    }

    match path.trim_end_matches("/README.md") {
        "crates/client" => "rust.md".to_owned(),
        folder => folder.trim_start_matches("clients/").replace('/', "-") + ".md",
    }
}

/// Follows a relative path from the file `source`.
pub(super) fn resolve(source: &str, relative: &str) -> String {
    let mut parts: Vec<_> = source.split('/').collect();
    parts.pop();

    for part in relative.split(['/', '\\']) {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}
