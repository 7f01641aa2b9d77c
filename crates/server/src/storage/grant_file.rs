//! The file by which a node without a state directory remembers its cluster's first grant.
//!
//! If all such nodes restart within the bootstrap window, they bootstrap again, without the locks.
//! A process that finds this file makes that new cluster wait for the old leases. The file is
//! empty, and its name has the cluster's fingerprint.

use super::default_place;
use crate::log_targets;
use crate::os::private_files;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Once;
use tracing::warn;

#[derive(Debug)]
pub(crate) struct GrantFile {
    path: PathBuf,
    written: Once,
}

impl GrantFile {
    pub(crate) fn of(fingerprint: &[u8; 32]) -> Self {
        let name = format!("granted-{}", base16ct::lower::encode_string(fingerprint));
        Self { path: default_place::file(&name), written: Once::new() }
    }

    /// Whether an earlier process has left the file.
    pub(crate) fn exists(&self) -> bool {
        self.path.exists()
    }

    /// Checks that the file could be written, without creating anything.
    pub(crate) fn check_usable(&self) -> Result<(), String> {
        let checked = default_place::check_usable(&self.path);
        checked.map_err(|error| format!("cannot create {}: {error}", self.path.display()))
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
                Err(error) if error.kind() != ErrorKind::AlreadyExists => warn!(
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
