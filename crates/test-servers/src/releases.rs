//! The commits of the releases and their state directories, from `tests/compatibility`.
//!
//! A release has a constant here only if tests must treat it differently from the one before.

use flate2::read::GzDecoder;
use std::fs::File;
use std::io;
use tempfile::TempDir;

const ARCHIVES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compatibility/state");
const TABLE: &str = include_str!("../../../tests/compatibility/releases.txt");

/// The oldest release. It stores no locks, and knows only version 1 of the cluster protocol.
pub const STORES_NOTHING: &str = "37c7201";
/// It stores its locks only when it is stopped in order. Its nodes know version 4.
pub const STORES_AT_STOP: &str = "672a9c0";
/// From here on, nodes know version 5 and long holds, and write every change to their directories.
pub const DURABLE_LOG: &str = "8ddc834";
/// From here on, a single server can be durable too.
pub const DURABLE_SINGLE: &str = "c947ddb";
/// From here on, a server on loopback has a default directory.
pub const DEFAULT_DIRECTORY: &str = "27d0bd6";
/// The releases that changed what a node stores. 9bc5544 added the current log file to the marker.
pub const NEW_FORMATS: &[&str] = &[STORES_AT_STOP, DURABLE_LOG, DURABLE_SINGLE, "9bc5544"];

/// Returns all releases, the oldest first.
pub fn all() -> impl Iterator<Item = &'static str> {
    TABLE.lines().map(|row| row.split_once(' ').expect("a commit and a version").0)
}

/// Returns this release and all later ones.
pub fn since(first: &'static str) -> impl Iterator<Item = &'static str> {
    all().skip(all().position(|commit| commit == first).expect("a release of the table"))
}

/// Returns the newest release, which is the one that programs are checked against.
pub fn newest() -> &'static str {
    all().last().expect("a release")
}

/// Unpacks the files that a release has stored for one case, such as `single-stopped`. They are in
/// a folder with the name of that case, inside the returned directory.
pub fn unpack_state(release: &str, case: &str) -> io::Result<TempDir> {
    let file = File::open(format!("{ARCHIVES}/{release}.tar.gz"))?;
    let mut archive = tar::Archive::new(GzDecoder::new(file));

    let directory = tempfile::tempdir()?;
    for entry in archive.entries()? {
        let mut entry = entry?;
        if entry.path()?.starts_with(case) {
            entry.unpack_in(&directory)?;
        }
    }
    Ok(directory)
}
