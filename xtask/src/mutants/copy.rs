//! The copy of the repository that contains the mutants.

use crate::root::repository;
use crate::tidy::Source;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The directory in the copy that cargo builds in.
pub(super) const TARGET: &str = "target";
/// Tests include these files, which are no text and so not among the sources.
const BINARY_DIRECTORY: &str = "crates/engine/src/cluster/disk/testdata";

/// Brings the copy up to date and returns its directory.
pub(super) fn write(sources: &[Source]) -> Result<PathBuf, String> {
    let directory = repository().join("target/mutants");
    update(&directory, sources).map_err(|error| format!("{}: {error}", directory.display()))?;
    Ok(directory)
}

fn update(directory: &Path, sources: &[Source]) -> io::Result<()> {
    let mut kept = BTreeSet::from([directory.join(TARGET)]);
    let mut put = |path: PathBuf, content: &[u8]| {
        // Cargo compiles every file again that was written.
        if !fs::read(&path).is_ok_and(|old| old == content) {
            fs::create_dir_all(path.parent().unwrap_or(directory))?;
            fs::write(&path, content)?;
        }
        kept.insert(path);
        io::Result::Ok(())
    };
    for source in sources {
        put(directory.join(&source.path), source.text.as_bytes())?;
    }
    for entry in fs::read_dir(repository().join(BINARY_DIRECTORY))? {
        let entry = entry?;
        put(directory.join(BINARY_DIRECTORY).join(entry.file_name()), &fs::read(entry.path())?)?;
    }
    remove_others(directory, &kept)
}

fn remove_others(directory: &Path, kept: &BTreeSet<PathBuf>) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.path() {
            path if kept.contains(&path) => {}
            path if entry.file_type()?.is_dir() => remove_others(&path, kept)?,
            path => fs::remove_file(path)?,
        }
    }
    Ok(())
}
