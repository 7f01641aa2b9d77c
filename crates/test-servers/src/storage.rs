//! The state directory of a node, and its disk. `tests/power-cut` simulates the disk.
#![allow(missing_docs, reason = "the names say it")]

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// How the syncs of a simulated disk behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syncs {
    Work,
    Slow {
        milliseconds: u32,
    },
    Hang,
    Full,
    /// Syncs fail, and leave their file unable to store anything until its cache is dropped.
    Unwritten,
    /// Like `Unwritten`, and the process is killed in the first sync.
    UnwrittenAndKilled,
}

#[derive(Debug)]
pub struct Storage {
    /// Contains the state directory and everything else.
    home: PathBuf,
    move_count: usize,
    library: Option<PathBuf>,
}

impl Storage {
    pub fn new(home: &Path) -> Result<Self, String> {
        let made = fs::create_dir(home).and_then(|()| home.canonicalize());
        Ok(Self { home: at(home, made)?, move_count: 0, library: None })
    }

    pub fn directory(&self) -> PathBuf {
        self.home.join(format!("state-{}", self.move_count))
    }

    /// Further processes get a simulated disk. They have to be linked with glibc.
    pub fn simulate_disk(&mut self) -> Result<(), String> {
        let library = self.home.join("power_cut.so");
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/power-cut/power_cut.c");
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-O1", source, "-o"]).arg(&library);
        let output = compiler.output().map_err(|error| format!("cc: {error}"))?;
        if !output.status.success() {
            return Err(format!("cc: {}", String::from_utf8_lossy(&output.stderr)));
        }
        self.library = Some(library);
        Ok(())
    }

    /// Returns the environment of a node.
    pub fn variables(&self) -> Vec<(&'static str, String)> {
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

    pub fn set_syncs(&self, syncs: Syncs) -> Result<(), String> {
        if !self.home.join("disk").exists() {
            return Err("the process has not loaded the simulated disk".into());
        }
        let text = match syncs {
            Syncs::Work => String::new(),
            Syncs::Slow { milliseconds } => format!("slow {milliseconds}"),
            Syncs::Hang => "hang".into(),
            Syncs::Full => "full".into(),
            Syncs::Unwritten => "unwritten".into(),
            Syncs::UnwrittenAndKilled => "unwritten fatal".into(),
        };
        at(&self.home, fs::write(self.home.join("fault"), text))
    }

    /// Kills the present or the next process after this many further steps on its simulated disk.
    /// It says so on standard error.
    pub fn kill_after(&self, step_count: Option<usize>) -> Result<(), String> {
        let text = step_count.map(|count| format!("kill {count}")).unwrap_or_default();
        at(&self.home, fs::write(self.home.join("fault"), text))
    }

    /// Leaves only what was synced. The process must have ended.
    pub fn cut_power(&self) -> Result<(), String> {
        let synced = self.home.join("disk/synced");
        self.remove()?;
        at(&synced, fs::rename(&synced, self.directory()))?;
        // Otherwise the next process would wait for these syncs.
        self.files()?
            .iter()
            .try_for_each(|file| at(file, File::open(file).and_then(|f| f.sync_all())))?;
        self.forget_disk()
    }

    /// Like [`Self::cut_power`], but about half of the sectors that were not synced have reached
    /// the disk. The seed chooses them.
    #[cfg(unix)]
    pub fn cut_power_and_tear(&self, seed: u64) -> Result<crate::Sectors, String> {
        let contents = self.home.join("disk/contents");
        let sectors = at(&contents, crate::tearing::tear(&self.files()?, &contents, seed))?;
        self.cut_power().map(|()| sectors)
    }

    pub fn remove(&self) -> Result<(), String> {
        at(&self.directory(), fs::remove_dir_all(self.directory()))
    }

    /// Removes the files, and leaves the directory.
    pub fn empty(&self) -> Result<(), String> {
        self.files()?.iter().try_for_each(|file| at(file, fs::remove_file(file)))
    }

    /// Copies the directory to another path, and removes the original.
    pub fn move_elsewhere(&mut self) -> Result<(), String> {
        let old = self.directory();
        self.move_count += 1;
        at(&old, copy(&old, &self.directory()).and_then(|()| fs::remove_dir_all(&old)))
    }

    pub fn back_up(&self) -> Result<(), String> {
        let backup = self.home.join("backup");
        let _ = fs::remove_dir_all(&backup);
        at(&backup, copy(&self.directory(), &backup))
    }

    pub fn restore(&self) -> Result<(), String> {
        let backup = self.home.join("backup");
        self.remove()?;
        at(&backup, copy(&backup, &self.directory()))?;
        self.forget_disk()
    }

    /// The next process takes the present files for synced.
    fn forget_disk(&self) -> Result<(), String> {
        let disk = self.home.join("disk");
        if disk.exists() { at(&disk, fs::remove_dir_all(&disk)) } else { Ok(()) }
    }

    pub fn files(&self) -> Result<Vec<PathBuf>, String> {
        let entries = fs::read_dir(self.directory());
        at(&self.directory(), entries.and_then(|all| all.map(|entry| Ok(entry?.path())).collect()))
    }

    pub fn size_bytes(&self) -> Result<u64, String> {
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
