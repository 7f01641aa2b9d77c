//! The temporary directory in which `dev` keeps its certificates and admin sockets.

use crate::commands::random::random;
use crate::os::private_files;
use base16ct::lower::encode_string as hex;
use std::fs::{self, File};
use std::path::{self, Path, PathBuf};
use std::{env, io, thread};
use ticketing_auth::visible_path;

const PREFIX: &str = "ticketing-dev-";
/// A lock file that marks the directory as in use. The OS releases the lock even if `dev` is
/// killed.
const IN_USE: &str = "in-use";

/// A temporary directory that is removed on drop.
pub(super) struct Directory {
    path: PathBuf,
    in_use: Option<File>,
}

impl Directory {
    /// Creates the directory, and starts a thread that removes the directories left behind by
    /// killed `dev` processes.
    pub(super) fn create() -> Result<Self, String> {
        let home = env::temp_dir();
        let fault = |error| explain(&home, &error);
        let name = format!("{PREFIX}{}", hex(&random::<6>()?));
        let path = path::absolute(&home).map_err(fault)?.join(name);
        private_files::create_directory(&path).map_err(fault)?;
        // Locking may be unsupported. That is harmless, because `sweep` skips a directory that has
        // no lock file.
        let in_use = mark_in_use(&path).ok();
        let _ = thread::Builder::new().name("sweep".into()).spawn(move || sweep(&home));
        Ok(Self { path, in_use })
    }

    pub(super) fn join(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Writes a new file, and returns its path.
    pub(super) fn write(&self, name: &str, text: &str) -> Result<PathBuf, String> {
        let path = self.join(name);
        private_files::create(&path, text).map_err(|error| explain(&path, &error))?;
        Ok(path)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Close the lock file first, because some systems can't remove a directory that contains an
        // open file.
        self.in_use = None;
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn explain(path: &Path, error: &io::Error) -> String {
    format!(
        "{}: {error}; set TMPDIR (on Windows TMP) to a directory that this user can write to",
        visible_path(path)
    )
}

/// Creates and locks the [`IN_USE`] file. It is locked before it gets that name, so that another
/// `dev` process can't mistake the directory for an abandoned one.
fn mark_in_use(directory: &Path) -> io::Result<File> {
    let unnamed = directory.join("new");
    let file = File::create_new(&unnamed)?;
    file.try_lock()?;
    fs::rename(unnamed, directory.join(IN_USE))?;
    Ok(file)
}

fn sweep(home: &Path) {
    for entry in fs::read_dir(home).into_iter().flatten().flatten() {
        let is_abandoned = entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes())
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
            && File::open(entry.path().join(IN_USE)).is_ok_and(|file| file.try_lock().is_ok());
        if is_abandoned {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}
