//! Finds out which commit is built.

use std::env;
use std::path::Path;
use std::process::Command;

/// Names the commit of sources that have no repository.
const VARIABLE: &str = "SOURCE_COMMIT";
const ROOT: &str = "../..";
/// Git's own abbreviation depends on the clone, and the same commit has to give the same program.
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
    // The second file grows with every commit. Cargo would take a missing one for changed.
    for name in ["HEAD", "logs/HEAD"] {
        let path = Path::new(ROOT).join(rev_parse(&["--git-path", name])?);
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(arguments: &[&str]) -> Option<String> {
    // Sources that were copied into another repository must not get its commit.
    let mut git = Command::new("git");
    git.current_dir(ROOT).args(["--git-dir=.git", "rev-parse"]).args(arguments);
    let output = git.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
