//! The state directory of a node, and its disk. `conformance/power-cut` simulates the disk.

use super::programs::target_directory;
use crate::process::{command, read};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// The library to preload.
static LIBRARY: LazyLock<Result<PathBuf, String>> = LazyLock::new(|| {
    let library = target_directory()?.join("power_cut.so");
    // Processes of another run may have mapped the old file.
    let _ = fs::remove_file(&library);
    let options = ["-shared", "-fPIC", "-O1", "conformance/power-cut/power_cut.c", "-o"];
    read(command("cc").args(options).arg(&library)).map(|_| library)
});

/// How the syncs of a simulated disk behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Syncs {
    Work,
    Slow { milliseconds: u32 },
    Hang,
    Full,
}

pub(crate) struct Storage {
    /// Contains the state directory and everything else.
    home: PathBuf,
    move_count: usize,
    library: Option<PathBuf>,
}

impl Storage {
    pub(crate) fn new(home: &Path) -> Result<Self, String> {
        let made = fs::create_dir(home).and_then(|()| home.canonicalize());
        Ok(Self { home: at(home, made)?, move_count: 0, library: None })
    }

    pub(crate) fn directory(&self) -> PathBuf {
        self.home.join(format!("state-{}", self.move_count))
    }

    /// Further processes get a simulated disk. They have to be linked with glibc.
    pub(crate) fn simulate_disk(&mut self) -> Result<(), String> {
        self.library = Some(LIBRARY.clone()?);
        Ok(())
    }

    /// Returns the environment of a node.
    pub(crate) fn variables(&self) -> Vec<(&'static str, String)> {
        let mut paths = vec![("TICKETING_STATE_DIR", self.directory())];
        if let Some(library) = &self.library {
            paths.extend([
                ("LD_PRELOAD", library.clone()),
                ("POWER_CUT_DIRECTORY", self.directory()),
                ("POWER_CUT_DISK", self.home.join("disk")),
                ("POWER_CUT_FAULT", self.home.join("fault")),
            ]);
        }
        paths.into_iter().map(|(name, path)| (name, path.display().to_string())).collect()
    }

    pub(crate) fn set_syncs(&self, syncs: Syncs) -> Result<(), String> {
        if !self.home.join("disk").exists() {
            return Err("the process has not loaded the simulated disk".into());
        }
        let text = match syncs {
            Syncs::Work => String::new(),
            Syncs::Slow { milliseconds } => format!("slow {milliseconds}"),
            Syncs::Hang => "hang".into(),
            Syncs::Full => "full".into(),
        };
        at(&self.home, fs::write(self.home.join("fault"), text))
    }

    /// Leaves only what was synced. The process must have ended.
    pub(crate) fn cut_power(&self) -> Result<(), String> {
        let disk = self.home.join("disk");
        self.replace_by(&disk.join("synced"))?;
        at(&disk, fs::remove_dir_all(&disk))
    }

    pub(crate) fn remove(&self) -> Result<(), String> {
        at(&self.directory(), fs::remove_dir_all(self.directory()))
    }

    /// Removes the files, and leaves the directory.
    pub(crate) fn empty(&self) -> Result<(), String> {
        self.files()?.iter().try_for_each(|file| at(file, fs::remove_file(file)))
    }

    /// Copies the directory to another path, and removes the original.
    pub(crate) fn move_elsewhere(&mut self) -> Result<(), String> {
        let old = self.directory();
        self.move_count += 1;
        at(&old, copy(&old, &self.directory()).and_then(|()| fs::remove_dir_all(&old)))
    }

    pub(crate) fn back_up(&self) -> Result<(), String> {
        let backup = self.home.join("backup");
        let _ = fs::remove_dir_all(&backup);
        at(&backup, copy(&self.directory(), &backup))
    }

    pub(crate) fn restore(&self) -> Result<(), String> {
        self.replace_by(&self.home.join("backup"))
    }

    fn replace_by(&self, source: &Path) -> Result<(), String> {
        self.remove()?;
        at(source, copy(source, &self.directory()))
    }

    pub(crate) fn files(&self) -> Result<Vec<PathBuf>, String> {
        let entries = fs::read_dir(self.directory());
        at(&self.directory(), entries.and_then(|all| all.map(|entry| Ok(entry?.path())).collect()))
    }

    pub(crate) fn size_bytes(&self) -> Result<u64, String> {
        Ok(self.files()?.iter().flat_map(fs::metadata).map(|file| file.len()).sum())
    }
}

/// The copy is synced, so that the next process does not have to wait for that.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if from.is_dir() {
            copy(&from, &to)?;
        } else {
            fs::copy(&from, &to)?;
            File::open(&to)?.sync_all()?;
        }
    }
    Ok(())
}

fn at<T>(path: &Path, result: io::Result<T>) -> Result<T, String> {
    result.map_err(|error| format!("{}: {error}", path.display()))
}
