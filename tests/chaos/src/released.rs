//! The servers of the released commits, which have to work with the current one.

use super::programs::{existing, path_in, server_in, target_directory};
use crate::tools::{self, run_cargo};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use ticketing_test_servers::releases;

/// Names a directory that has `COMMIT/ticketing-server` for each commit.
const DIRECTORY_VARIABLE: &str = "TICKETING_TEST_RELEASED";
/// Names the directory of the checks' tools, which outlasts the clone that they run in.
const TOOLS_VARIABLE: &str = "CI_TOOLS";
/// Replaces the profiles of a commit, which optimise some packages also in development.
const CHEAP_PROFILE: &str = "[profile.dev]\ndebug = false\nincremental = false\nlto = 'off'\n";

/// Prints the path of the last release's server, in a development build.
pub(super) fn print() -> Result<(), String> {
    println!("{}", server(releases::newest(), false)?.display());
    Ok(())
}

/// Returns the server of a commit. Builds it, unless it is given or that has been done.
pub(super) fn server(commit: &str, is_release: bool) -> Result<PathBuf, String> {
    if let Some(directory) = path_in(DIRECTORY_VARIABLE) {
        return existing(&directory.join(commit).join("ticketing-server"), DIRECTORY_VARIABLE);
    }
    let home = home()?;
    let server = server_in(&home.join(commit), is_release);
    let failed = |error| format!("building {commit} in {}: {error}", home.display());
    fs::create_dir_all(server.parent().expect("a directory")).map_err(failed)?;
    if !server.exists() {
        let turn = File::create(home.join("lock")).map_err(failed)?;
        turn.lock().map_err(failed)?;
        // Another thread or process may have built it in the meantime.
        if !server.exists() {
            let built = build(commit, &home, is_release)?;
            let copy = server.with_extension("new");
            // Not `fs::copy`: a child of another thread could inherit the open file, and block it.
            tools::run("cp", &[&built.to_string_lossy(), &copy.to_string_lossy()])?;
            fs::rename(copy, &server).map_err(failed)?;
        }
    }
    Ok(server)
}

/// The directory for the servers that this compiler has built.
fn home() -> Result<PathBuf, String> {
    let rustc = Command::new("rustc").arg("--version").output();
    let text = rustc.map_err(|error| format!("rustc --version: {error}"))?.stdout;
    let text = String::from_utf8_lossy(&text);
    let version = text.split(' ').nth(1).ok_or("`rustc --version` printed no version")?;

    let parent = path_in(TOOLS_VARIABLE).map_or_else(target_directory, Ok)?;
    Ok(parent.join("previous").join(version))
}

/// The commits take turns in one source directory and one target directory, so their dependencies
/// are compiled once. The next build replaces the program that this returns.
fn build(commit: &str, home: &Path, is_release: bool) -> Result<PathBuf, String> {
    let (source, target) = (home.join("source"), home.join("target"));
    extract(commit, &source)?;
    let manifest = source.join("Cargo.toml");
    if !is_release {
        let failed = |error| format!("{}: {error}", manifest.display());
        let text = fs::read_to_string(&manifest).map_err(failed)?;
        // The profiles are the end of each released manifest.
        let rest = text.split("\n[profile.").next().unwrap_or_default();
        fs::write(&manifest, format!("{rest}\n{CHEAP_PROFILE}")).map_err(failed)?;
    }
    let mut options = vec!["build", "--quiet", "--locked", "--package", "ticketing-server"];
    options.extend(is_release.then_some("--release"));
    let paths = [manifest.to_string_lossy(), target.to_string_lossy()];
    options.extend(["--manifest-path", &paths[0], "--target-dir", &paths[1]]);
    run_cargo(&options)?;
    Ok(server_in(&target, is_release))
}

/// Replaces a directory by the files of a commit.
fn extract(commit: &str, directory: &Path) -> Result<(), String> {
    let failed = |error| format!("{}: {error}", directory.display());
    if directory.exists() {
        fs::remove_dir_all(directory).map_err(failed)?;
    }
    fs::create_dir(directory).map_err(failed)?;
    let archive = directory.join("source.tar");
    let [archive, directory] = [archive.to_string_lossy(), directory.to_string_lossy()];
    tools::run("git", &["archive", "--output", &archive, commit])
        .map_err(|error| format!("{error}; the test needs a clone with its whole history"))?;
    // `-m` dates the files now. With the commit's date, cargo would keep the last commit's crates.
    tools::run("tar", &["-x", "-m", "-f", &archive, "-C", &directory])
}
