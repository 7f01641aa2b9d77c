//! What a cluster node keeps in its state directory: a file for the identity of its cluster.
//!
//! The file exists once the slot has been a member, and the node then never bootstraps that cluster
//! again. It is empty while a member runs. An orderly stop writes the member's state into it, and
//! the next process goes on from there after it has emptied the file. So no state is used twice,
//! and a version that knows only the empty file invalidates the state when it becomes a member.

use crate::storage::checked_file;
use crate::storage::directory::{StateError, lock};
use base16ct::lower::encode_string as hex;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use ticketing_engine::cluster::node::saved::{SavedNode, Unusable};
use ticketing_lock_core::Instant;

/// The file of one cluster in a directory that is locked against other servers.
#[derive(Debug)]
pub(crate) struct MemberFile {
    directory: PathBuf,
    file: PathBuf,
    pub(crate) lock: File,
}

/// What the file says about the slot.
#[derive(Debug)]
pub(crate) enum Past {
    /// It was never a member.
    Fresh,
    /// Its member was not stopped, or could not save its state.
    Crashed,
    /// Its member was stopped in this state.
    Stopped(Box<SavedNode>),
    /// Its member was stopped, but this program cannot go on from its state.
    Unusable(Unusable),
}

impl MemberFile {
    /// Creates the directory if there is none, locks it, and checks that it can be written: a node
    /// that failed only after its admission would be lost for the cluster.
    ///
    /// # Errors
    /// If the directory cannot be used. The message says what to do.
    pub(crate) fn open(directory: &Path, fingerprint: &[u8; 32]) -> Result<Self, StateError> {
        let lock = lock(directory)?;
        let name = name(fingerprint);
        let probe = directory.join(format!("{name}.probe"));
        File::create(&probe)
            .and_then(|file| file.sync_all())
            .map_err(|error| StateError::Io(directory.to_owned(), error))?;
        let _ = fs::remove_file(&probe);
        Ok(Self { directory: directory.to_owned(), file: directory.join(name), lock })
    }

    /// Whether the slot has been a member of the cluster.
    pub(crate) fn exists(directory: &Path, fingerprint: &[u8; 32]) -> bool {
        directory.join(name(fingerprint)).exists()
    }

    /// Reads the file. A damaged one counts as that of a crashed member. The leases of a stopped
    /// one go on at `now`.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn read(&self, hash_seed: [u8; 16], now: Instant) -> Result<Past, StateError> {
        match checked_file::read_with(&self.file, |input| SavedNode::read(input, hash_seed, now)) {
            Ok(None) => Ok(Past::Fresh),
            Ok(Some(Ok(saved))) => Ok(Past::Stopped(Box::new(saved))),
            Ok(Some(Err(unusable))) => Ok(Past::Unusable(unusable)),
            Err(checked_file::ReadError::Damaged(_)) => Ok(Past::Crashed),
            Err(checked_file::ReadError::Io(file, error)) => Err(StateError::Io(file, error)),
        }
    }

    /// Empties the file durably, or creates it. This must come before the first message of a
    /// member: from then on, an earlier state is void.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn begin(&self) -> Result<(), StateError> {
        File::create(&self.file)
            .and_then(|file| file.sync_all())
            .and_then(|()| File::open(&self.directory)?.sync_all())
            .map_err(|error| self.fault(error))
    }

    /// Records the state of a member that was stopped. This must come after its last message.
    ///
    /// # Errors
    /// If the file cannot be written. The member then counts as crashed.
    pub(crate) fn save(&self, saved: &SavedNode) -> Result<(), StateError> {
        checked_file::replace_with(&self.file, |out| saved.write(out))
            .map_err(|error| self.fault(error))
    }

    fn fault(&self, error: io::Error) -> StateError {
        StateError::Io(self.file.clone(), error)
    }
}

fn name(fingerprint: &[u8; 32]) -> String {
    format!("member-{}", hex(fingerprint))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(path: &Path) -> MemberFile {
        MemberFile::open(path, &[7; 32]).expect("a directory of our own")
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn an_unwritable_directory_is_refused() {
        assert!(MemberFile::open(Path::new("/proc"), &[7; 32]).is_err());
    }

    fn read(file: &MemberFile) -> Past {
        file.read([7; 16], Instant::from_nanos(0)).expect("readable")
    }

    #[test]
    fn a_membership_is_noted_for_each_cluster() {
        let root = tempfile::tempdir().expect("a directory");
        let path = root.path().join("state");
        let file = open(&path);
        assert!(matches!(read(&file), Past::Fresh));
        assert!(!MemberFile::exists(&path, &[7; 32]));
        file.begin().expect("written");
        assert!(MemberFile::exists(&path, &[7; 32]));
        assert!(matches!(read(&file), Past::Crashed));
        drop(file);
        let other = MemberFile::open(&path, &[8; 32]).expect("a directory of our own");
        assert!(matches!(read(&other), Past::Fresh));
    }

    #[test]
    fn only_whole_files_are_used() {
        let root = tempfile::tempdir().expect("a directory");
        let file = open(root.path());
        for content in [&b""[..], b"short", &[0; 36], &[0; 100]] {
            fs::write(&file.file, content).expect("written");
            assert!(matches!(read(&file), Past::Crashed), "{content:?}");
        }
        checked_file::replace(&file.file, &[9; 8]).expect("written");
        assert!(matches!(read(&file), Past::Unusable(Unusable::Version)));
    }

    #[test]
    fn two_nodes_cannot_share_a_directory() {
        let root = tempfile::tempdir().expect("a directory");
        let _first = open(root.path());
        let error = MemberFile::open(root.path(), &[8; 32]).expect_err("in use");
        assert!(matches!(error, StateError::InUse(_)), "{error}");
    }
}
