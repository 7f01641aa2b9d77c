//! Determines which commit is being built, for the version string.
//!
//! The commit comes from git, or from `SOURCE_COMMIT` if the sources have no repository.

use std::env;
use std::path::Path;
use std::process::Command;

/// The environment variable that overrides the commit, such as for a build without Git.
const VARIABLE: &str = "SOURCE_COMMIT";
const ROOT: &str = "../..";
/// The hash is shortened to a fixed length to keep builds reproducible. Git's own abbreviation
/// varies between clones.
const COMMIT_DIGIT_COUNT: usize = 7;

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let given = env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let mut text = env!("CARGO_PKG_VERSION").to_owned();
    if let Some(commit) = given.or_else(head) {
        text += &format!(" ({commit:.COMMIT_DIGIT_COUNT$})");
    }
    println!("cargo::rustc-env=VERSION_TEXT={text}");
}

fn head() -> Option<String> {
    // Rebuild when the commit changes: `logs/HEAD` grows with every commit. Only watch files that
    // exist, because Cargo treats a missing file as always changed.
    for name in ["HEAD", "logs/HEAD"] {
        let path = Path::new(ROOT).join(rev_parse(&["--git-path", name])?);
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    // `--git-dir` stops Git from searching parent directories, so sources that were copied into
    // another repository don't report that repository's commit.
    let mut git = Command::new("git");
    git.current_dir(ROOT).args(["--git-dir=.git", "rev-parse"]).args(arguments);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
