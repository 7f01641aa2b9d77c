//! Writes that a power cut interrupts: any of their sectors may have reached the disk.

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

/// A disk writes so much at once, or not at all.
const SECTOR_SIZE_BYTES: usize = 512;

/// What has become of the sectors that were written and not synced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sectors {
    /// They have their new content.
    pub stored_count: usize,
    /// They have their old content.
    pub lost_count: usize,
}

/// Copies some of the changed sectors of `files` to the `contents` of their simulated disk.
pub(crate) fn tear(files: &[PathBuf], contents: &Path, seed: u64) -> io::Result<Sectors> {
    let mut sectors = Sectors::default();
    for file in files {
        let content = contents.join(content_name(file)?);
        // Otherwise not even its name was synced.
        if !content.exists() {
            continue;
        }
        let (new, old) = (fs::read(file)?, fs::read(&content)?);
        let content = File::options().write(true).open(content)?;
        let mut old_sectors = old.chunks(SECTOR_SIZE_BYTES);
        for (number, sector) in new.chunks(SECTOR_SIZE_BYTES).enumerate() {
            if old_sectors.next() == Some(sector) {
                continue;
            }
            let mut coin = DefaultHasher::new();
            (seed, file.file_name(), number).hash(&mut coin);
            if coin.finish().is_multiple_of(2) {
                content.write_all_at(sector, (number * SECTOR_SIZE_BYTES) as u64)?;
                sectors.stored_count += 1;
            } else {
                sectors.lost_count += 1;
            }
        }
    }
    Ok(sectors)
}

/// The name that `identify` in `power_cut.c` gives to a file.
fn content_name(file: &Path) -> io::Result<String> {
    let status = fs::metadata(file)?;
    let birth = status.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    let birth = birth.unwrap_or_default();
    Ok(format!("{}-{}.{}", status.ino(), birth.as_secs(), birth.subsec_nanos()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_changed_sector_is_stored_whole_or_not_at_all() -> io::Result<()> {
        let home = tempfile::tempdir()?;
        let file = home.path().join("log");
        let filled = |byte, count| vec![byte; count * SECTOR_SIZE_BYTES];
        fs::write(&file, [filled(1, 4), filled(2, 60)].concat())?;
        let content = home.path().join(content_name(&file)?);
        fs::write(&content, filled(1, 64))?;
        let Sectors { stored_count, lost_count } = tear(&[file], home.path(), 7)?;
        assert!(stored_count > 0 && lost_count > 0);
        let torn = fs::read(content)?;
        let count = |byte| torn.chunks(SECTOR_SIZE_BYTES).filter(|s| *s == filled(byte, 1)).count();
        assert_eq!([count(1), count(2)], [4 + lost_count, stored_count]);
        assert_eq!(stored_count + lost_count, 60);
        Ok(())
    }
}
