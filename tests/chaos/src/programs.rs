//! Finds or builds the programs under test.

use crate::tools::run_cargo;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Names the server to test, like `--server`.
const SERVER_VARIABLE: &str = "TICKETING_TEST_SERVER";
/// Names a directory with development builds of this commit, which are used instead of new ones.
const BUILDS_VARIABLE: &str = "PROGRAMS";
const DRIVER_VARIABLE: &str = "CONFORMANCE_RUST_DRIVER";
/// A program names its loader within this part of its file.
const HEAD_SIZE_BYTES: u64 = 4_096;

/// Returns the server that the option or the variable names, or builds one.
pub(super) fn server(option: Option<&Path>, is_release: bool) -> Result<PathBuf, String> {
    match option.map(Path::to_owned).or_else(|| path_in(SERVER_VARIABLE)) {
        Some(path) => existing(&path, &format!("--server or {SERVER_VARIABLE}")),
        None => build(is_release),
    }
}

/// Returns this server if libraries can be preloaded into it, and builds one otherwise.
pub(super) fn with_glibc(server: &Path, is_release: bool) -> Result<PathBuf, String> {
    const LOADER: &[u8] = b"/ld-linux";
    let mut head = Vec::new();
    let read =
        File::open(server).and_then(|file| file.take(HEAD_SIZE_BYTES).read_to_end(&mut head));
    read.map_err(|error| format!("{}: {error}", server.display()))?;
    if head.windows(LOADER.len()).any(|bytes| bytes == LOADER) {
        return Ok(server.to_owned());
    }
    build(is_release)
}

pub(super) fn path_in(variable: &str) -> Option<PathBuf> {
    std::env::var_os(variable).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Returns the absolute path of a program that the user has named in `source`.
pub(super) fn existing(path: &Path, source: &str) -> Result<PathBuf, String> {
    path.canonicalize().map_err(|error| format!("{}: {error}; check {source}", path.display()))
}

/// Builds the server and the command line, and returns the path of the server.
fn build(is_release: bool) -> Result<PathBuf, String> {
    if let Some(directory) = path_in(BUILDS_VARIABLE).filter(|_| !is_release) {
        return existing(&directory.join("ticketing-server"), BUILDS_VARIABLE);
    }
    let mut options =
        vec!["build", "--quiet", "--package", "ticketing-server", "--package", "ticketing-cli"];
    options.extend(is_release.then_some("--release"));
    run_cargo(&options)?;
    Ok(server_in(&target_directory()?, is_release))
}

/// Returns the conformance driver of the Rust client. Builds it, unless it is given.
pub(super) fn client_driver(is_release: bool) -> Result<PathBuf, String> {
    if let Some(path) = path_in(DRIVER_VARIABLE) {
        return existing(&path, DRIVER_VARIABLE);
    }
    let mut options = vec!["build", "--quiet", "--package", "ticketing-client"];
    options.extend(["--example", "conformance-driver"]);
    options.extend(is_release.then_some("--release"));
    run_cargo(&options)?;
    Ok(server_in(&target_directory()?, is_release).with_file_name("examples/conformance-driver"))
}

pub(super) fn server_in(target: &Path, is_release: bool) -> PathBuf {
    target.join(if is_release { "release" } else { "debug" }).join("ticketing-server")
}

pub(super) fn target_directory() -> Result<PathBuf, String> {
    let executable =
        std::env::current_exe().map_err(|error| format!("path of this program: {error}"))?;
    let target = executable.parent().and_then(Path::parent);
    Ok(target.ok_or("this program is not in a target directory")?.to_owned())
}
