//! The copy of the repository that contains the mutants.

use crate::root::repository;
use crate::tidy::Source;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The directory in the copy that cargo builds in.
pub(super) const TARGET: &str = "target";

/// Brings the copy up to date and returns its directory.
pub(super) fn write(sources: &[Source]) -> Result<PathBuf, String> {
    let directory = repository().join("target/mutants");
    update(&directory, sources).map_err(|error| format!("{}: {error}", directory.display()))?;
    Ok(directory)
}

fn update(directory: &Path, sources: &[Source]) -> io::Result<()> {
    let mut kept = BTreeSet::from([directory.join(TARGET)]);
    for source in sources {
        let path = directory.join(&source.path);
        // Cargo compiles every file again that was written.
        if !fs::read_to_string(&path).is_ok_and(|text| text == source.text) {
            fs::create_dir_all(path.parent().unwrap_or(directory))?;
            fs::write(&path, &source.text)?;
        }
        kept.insert(path);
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
