//! `cargo xtask tidy`: checks rules of this repository that other tools do not know.

pub(crate) mod documents;
mod edges;
mod files;
mod guarantees;
mod imports;
mod layers;
mod log_targets;
mod manifests;
mod modules;
mod types;
mod unpublished;
mod words;

use crate::TaskResult;
use crate::process::output;
use crate::root::repository;
use std::fs;

/// A text file in the repository.
pub(crate) struct Source {
    /// The path from the root, with `/`.
    pub(crate) path: String,
    pub(crate) text: String,
}

/// A rule checks all files and returns one message for each violation.
type Rule = fn(&[Source]) -> Vec<String>;

const RULES: &[(&str, Rule)] = &[
    ("dependencies between crates are listed", edges::check),
    ("documents have one title", documents::check),
    ("files begin with a description and are formatted", files::check),
    ("guarantees exist and have tests", guarantees::check),
    ("imports run in one direction", layers::check),
    ("log statements name a listed target", log_targets::check),
    ("every Rust file belongs to a crate", modules::check),
    ("documents match the manifests", manifests::check),
    ("a type's methods lie in a handful of files", types::check),
    ("nothing installs an unpublished package by name", unpublished::check),
    ("no leftovers, banned words or machine paths", words::check),
];

pub(crate) fn run() -> TaskResult {
    let sources = sources()?;
    let mut errors = Vec::new();
    for (name, rule) in RULES {
        for error in rule(&sources) {
            errors.push(format!("{error} [{name}]"));
        }
    }
    if errors.is_empty() {
        println!("tidy: checked {} rules in {} files", RULES.len(), sources.len());
        return Ok(());
    }
    Err(format!("tidy:\n{}", errors.join("\n")))
}

/// Returns every text file that git tracks or would add.
pub(crate) fn sources() -> Result<Vec<Source>, String> {
    let listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    let listing = output("git", &listing).ok_or("tidy needs git and a git work tree")?;
    let listing = String::from_utf8(listing).map_err(|error| format!("git ls-files: {error}"))?;
    let mut sources = Vec::new();
    for path in listing.split_terminator('\0') {
        // Skips binary files and files that were deleted but not committed.
        let Ok(text) = fs::read_to_string(repository().join(path)) else { continue };
        sources.push(Source { path: path.to_owned(), text });
    }
    Ok(sources)
}

/// Formats a message about a line, so that editors can open it.
fn at(source: &Source, index: usize, error: &str) -> String {
    format!("{}:{}: {error}", source.path, index + 1)
}
