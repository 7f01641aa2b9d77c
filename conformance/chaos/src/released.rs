//! The servers of the released commits, which have to work with the current one.

use super::programs::{existing, path_in, server_in, target_directory};
use crate::tools::{self, run_cargo};
use std::path::{Path, PathBuf};

/// Its nodes know only version 1 of the cluster protocol, and store nothing.
pub(super) const FIRST: &str = "37c7201";
/// Its nodes know version 4, and store their locks only when they are stopped in order.
pub(super) const SECOND: &str = "672a9c0";
pub(super) const COMMITS: [&str; 2] = [FIRST, SECOND];

/// Names a directory that has `COMMIT/ticketing-server` for each commit.
const DIRECTORY_VARIABLE: &str = "TICKETING_TEST_RELEASED";

/// Prints the path of one commit's server, or those of all, in development builds.
pub(super) fn print(only: Option<&str>) -> Result<(), String> {
    for commit in COMMITS.into_iter().filter(|commit| only.is_none_or(|only| only == *commit)) {
        println!("{}", server(commit, false)?.display());
    }
    Ok(())
}

/// Returns the server of a commit. Builds it, unless it is given or that has been done.
pub(super) fn server(commit: &str, is_release: bool) -> Result<PathBuf, String> {
    if let Some(directory) = path_in(DIRECTORY_VARIABLE) {
        return existing(&directory.join(commit).join("ticketing-server"), DIRECTORY_VARIABLE);
    }
    let source = target_directory()?.join("previous").join(commit);
    let target = source.join("target");
    let server = server_in(&target, is_release);
    if server.exists() {
        return Ok(server);
    }
    extract(commit, &source)?;
    let manifest = source.join("Cargo.toml");
    let mut options = vec!["build", "--quiet", "--locked", "--package", "ticketing-server"];
    options.extend(is_release.then_some("--release"));
    // The first commit optimises all dependencies in development too, which takes minutes.
    options.extend(["--config", "profile.dev.package.'*'.opt-level=0"]);
    // As in this commit, whose compiled dependencies `.ci/run` puts into that target directory.
    options.extend(["--config", "profile.dev.lto='off'"]);
    let paths = [manifest.display().to_string(), target.display().to_string()];
    options.extend(["--manifest-path", &paths[0], "--target-dir", &paths[1]]);
    run_cargo(&options)?;
    Ok(server)
}

/// Writes the files of a commit into a directory.
fn extract(commit: &str, directory: &Path) -> Result<(), String> {
    std::fs::create_dir_all(directory)
        .map_err(|error| format!("{}: {error}", directory.display()))?;
    let archive = directory.join("source.tar");
    let names = [archive.display().to_string(), directory.display().to_string()];
    for (program, arguments) in [
        ("git", &["archive", "--output", &names[0], commit][..]),
        ("tar", &["--extract", "--file", &names[0], "--directory", &names[1]]),
    ] {
        if tools::run(program, arguments).is_err() {
            return Err(format!(
                "{program} cannot extract commit {commit}; the test needs a clone with \
                 its whole history"
            ));
        }
    }
    Ok(())
}
