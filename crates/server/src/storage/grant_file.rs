//! The file by which a node remembers its cluster's first grant, apart from any state directory.
//!
//! If all nodes restart within the bootstrap window without directories, or with wrong ones, they
//! bootstrap again, without the locks. A process that finds this file makes that new cluster wait
//! for the old leases. The file is empty, and its name has the cluster's fingerprint.

use super::default_place;
use crate::clock::unix_milliseconds;
use crate::config::{ClusterConfig, Settings};
use crate::log_targets;
use crate::os::private_files;
use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Once;
use tracing::warn;

#[derive(Debug)]
pub(crate) struct GrantFile {
    path: PathBuf,
    /// Whether the node has no state directory, so that only this file records the grant.
    is_needed: bool,
    written: Once,
}

impl GrantFile {
    pub(crate) fn of(settings: &Settings, config: &ClusterConfig) -> Self {
        let name = format!("granted-{}", base16ct::lower::encode_string(&config.fingerprint()));
        let is_needed = settings.state_dir.is_none();
        Self { path: default_place::file(&name), is_needed, written: Once::new() }
    }

    /// Whether an earlier process has left the file.
    pub(crate) fn exists(&self) -> bool {
        self.path.exists()
    }

    /// Creates and removes a file beside this one. Asking for the permission isn't enough, because
    /// the file system may be out of inodes.
    pub(crate) fn try_creating(&self) -> Result<(), String> {
        let trial = format!("{}-{}", std::process::id(), unix_milliseconds());
        let trial = self.path.with_extension(trial);
        let created =
            default_place::prepare(&trial).and_then(|()| private_files::create(&trial, ""));
        let removed = created.and_then(|()| fs::remove_file(trial));
        removed.map_err(|error| format!("cannot create {}: {error}", self.path.display()))
    }

    /// Whether [`Self::write`] has yet to finish.
    #[inline]
    pub(crate) fn is_pending(&self) -> bool {
        !self.written.is_completed()
    }

    /// Creates the file. Only the first call does anything, and concurrent calls wait for it.
    #[cold]
    pub(crate) fn write(&self) {
        self.written.call_once(|| {
            let prepared = default_place::prepare(&self.path);
            match prepared.and_then(|()| private_files::create(&self.path, "")) {
                Err(error) if self.is_needed && error.kind() != ErrorKind::AlreadyExists => warn!(
                    target: log_targets::NODE_DISK,
                    %error,
                    "cannot create {}; until the cluster's window for the first start has ended, \
                     don't restart all nodes at once, or a key can have two holders",
                    self.path.display()
                ),
                _ => {}
            }
        });
    }
}
