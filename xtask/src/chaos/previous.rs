//! Builds the server of the previous version, which has to work with the current one.

use crate::process::run_cargo;
use crate::root::repository;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The last commit whose nodes know only version 1 of the cluster protocol.
const PREVIOUS_COMMIT: &str = "37c72018";

/// Builds the previous server with the profile of the current one, unless that has been done.
/// Returns its path.
pub(super) fn server(current: &Path) -> Result<PathBuf, String> {
    let profile = current.parent().ok_or("the server is not in a target directory")?;
    let source = profile.with_file_name("previous").join(PREVIOUS_COMMIT);
    let target = source.join("target");
    let server = target.join(profile.file_name().unwrap_or_default()).join("ticketing-server");
    if server.exists() {
        return Ok(server);
    }
    extract(&source)?;
    let manifest = source.join("Cargo.toml");
    let mut options = vec!["build", "--quiet", "--locked", "--package", "ticketing-server"];
    options.extend(profile.ends_with("release").then_some("--release"));
    // That version optimises all dependencies in development too, which takes minutes.
    options.extend(["--config", "profile.dev.package.'*'.opt-level=0"]);
    let paths = [manifest.display().to_string(), target.display().to_string()];
    options.extend(["--manifest-path", &paths[0], "--target-dir", &paths[1]]);
    run_cargo(&options)?;
    Ok(server)
}

/// Writes the files of the commit into a directory.
fn extract(directory: &Path) -> Result<(), String> {
    std::fs::create_dir_all(directory)
        .map_err(|error| format!("{}: {error}", directory.display()))?;
    let archive = directory.join("source.tar");
    let names = [archive.display().to_string(), directory.display().to_string()];
    for (program, arguments) in [
        ("git", &["archive", "--output", &names[0], PREVIOUS_COMMIT][..]),
        ("tar", &["--extract", "--file", &names[0], "--directory", &names[1]]),
    ] {
        let status = Command::new(program).args(arguments).current_dir(repository()).status();
        if !status.is_ok_and(|status| status.success()) {
            return Err(format!(
                "{program} cannot extract commit {PREVIOUS_COMMIT}; the test needs a clone with \
                 its whole history"
            ));
        }
    }
    Ok(())
}
