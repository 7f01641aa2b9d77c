//! Facts about the release, from `project.toml` and the last commit.

use crate::Result;
use crate::process::output;
use serde::Deserialize;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What registries show of the programs: one line, and a page in Markdown.
pub(crate) const SUMMARY: &str = "The Ticketing lock server and its command line";
pub(crate) const DESCRIPTION: &str = "packaging/description.md";
/// The licence of the project's own code.
pub(crate) const LICENCE: &str = "MIT OR Apache-2.0";

/// Facts that appear in the packages.
#[derive(Debug)]
pub(crate) struct Release {
    /// Root folder of the repository.
    pub(crate) root: PathBuf,
    pub(crate) project: Project,
    /// The commit's hash.
    pub(crate) commit: String,
    /// Time of the commit. It is the time of every packed file, so that the same commit gives the
    /// same bytes.
    pub(crate) time_seconds: u64,
    /// The same time as in RFC 3339, in UTC.
    pub(crate) time: String,
    /// The same time as in mail headers and Debian changelogs.
    pub(crate) mail_time: String,
}

/// The part of `project.toml` that the server's packages need.
#[derive(Debug, Deserialize)]
pub(crate) struct Project {
    pub(crate) version: String,
    pub(crate) authors: String,
    pub(crate) repository: String,
    pub(crate) security_contact: String,
}

impl Release {
    pub(crate) fn read() -> Result<Self> {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let root = root.canonicalize().map_err(|error| format!("{}: {error}", root.display()))?;
        let path = root.join("packaging/project.toml");
        let text =
            fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        let project: Project =
            toml::from_str(&text).map_err(|error| format!("{}: {error}", path.display()))?;
        if project.version != env!("CARGO_PKG_VERSION") {
            return Err(format!(
                "project.toml has version {}, Cargo.toml has {}; run `cargo xtask manifests`",
                project.version,
                env!("CARGO_PKG_VERSION")
            ));
        }
        let seconds = commit(&root, "%ct")?;
        Ok(Self {
            project,
            commit: commit(&root, "%H")?,
            time_seconds: seconds.parse().map_err(|error| format!("git: {seconds}: {error}"))?,
            time: commit(&root, "%cd")?,
            mail_time: commit(&root, "%cD")?,
            root,
        })
    }

    /// Reads a file of the repository.
    pub(crate) fn file(&self, path: &str) -> Result<Vec<u8>> {
        let path = self.root.join(path);
        fs::read(&path).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// Whether the work tree equals the commit.
    pub(crate) fn is_clean(&self) -> Result<bool> {
        let arguments = ["status", "--porcelain"];
        Ok(output(Command::new("git").args(arguments).current_dir(&self.root))?.is_empty())
    }
}

/// A fact about the last commit, in a format of `git log`.
fn commit(root: &Path, format: &str) -> Result<String> {
    let format = format!("--format={format}");
    let arguments = ["log", "-1", "--date=format-local:%Y-%m-%dT%H:%M:%SZ", &format];
    output(Command::new("git").args(arguments).env("TZ", "UTC").current_dir(root))
}
