//! `cargo xtask manifests`: writes the values of `project.toml` into the manifest of every package,
//! and into the documents that show them.

mod files;
mod go;
mod npm;
mod places;
pub(crate) mod project;
mod template;

use crate::TaskResult;
use crate::process::run_cargo;
use crate::root::repository;
use files::Files;
use project::Project;
use std::fs;

/// Arguments of `manifests`.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Change nothing, and fail if a file is out of date.
    #[arg(long)]
    pub(crate) check: bool,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments) -> TaskResult {
    let project = Project::read()?;
    let mut files = Files::default();
    places::fill(&mut files, &project)?;
    go::fill(&mut files, &project)?;
    npm::fill(&mut files)?;
    let changed = files.changed()?;
    if arguments.check {
        return check(&changed.iter().map(|(path, _)| path.as_str()).collect::<Vec<_>>());
    }
    for (path, text) in &changed {
        fs::write(repository().join(path), text).map_err(|error| format!("{path}: {error}"))?;
        println!("manifests: wrote {path}");
    }
    // The lock files and the handbook contain the version too. These steps also run if no file has
    // changed, because they may have failed the last time.
    for manifest in ["Cargo.toml", "fuzz/Cargo.toml"] {
        run_cargo(&["update", "--workspace", "--manifest-path", manifest])?;
    }
    // This program was compiled with the old version, so a new one must write the handbook's parts.
    run_cargo(&["xtask", "docs"])
}

fn check(outdated: &[&str]) -> TaskResult {
    if outdated.is_empty() {
        println!("manifests: all match project.toml");
        return Ok(());
    }
    let names = outdated.join("\n");
    Err(format!("these files do not match project.toml; run `cargo xtask manifests`:\n{names}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_manifest_matches_the_project_file() {
        run(&Arguments { check: true }).unwrap();
    }
}
