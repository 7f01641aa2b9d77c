//! What survives a crash of the whole cluster: a small file in the state directory of each node.
//!
//! It says that the slot took part, above which token the next life of the identity continues,
//! and which process owns the directory. A copy of it does not count, because the original may
//! still belong to a process that grants locks: the file names the slot and the lock file, which
//! has another inode or another time of creation in a copy.

use crate::storage::checked_file::{self, ReadError, Sector};
use crate::storage::directory::StateError;
use base16ct::lower::encode_string as hex;
use prost::Message;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::UNIX_EPOCH;
use ticketing_engine::peer::message::{LeaseRecord, LifeRecord};
use tracing::warn;

/// Changes whenever the machine starts.
const BOOT_ID_PATH: &str = "/proc/sys/kernel/random/boot_id";

/// The file of one node.
#[derive(Debug)]
pub(crate) struct LifeFile {
    file: PathBuf,
    /// Written again and again, to see whether the disk still takes anything.
    probe: PathBuf,
    slot: u8,
    incarnation: u64,
    /// Identifies the directory's lock file.
    original: String,
    boot_id: String,
    /// What this process has written.
    written: Mutex<LifeRecord>,
}

/// What an earlier process of the slot has recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastLife {
    pub(crate) record: LifeRecord,
    /// Whether the machine has been running ever since. Then the process has ended, because it no
    /// longer locks the directory.
    pub(crate) is_same_boot: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Record {
    #[prost(uint32, tag = "1")]
    slot: u32,
    #[prost(fixed64, tag = "2")]
    token_floor: u64,
    #[prost(fixed64, tag = "3")]
    incarnation: u64,
    #[prost(string, tag = "4")]
    original: String,
    #[prost(string, tag = "5")]
    boot_id: String,
    /// A process that does not know these two leaves them out.
    #[prost(fixed64, tag = "6")]
    joined: u64,
    #[prost(uint32, tag = "7")]
    lease_seconds_max: u32,
}

impl LifeFile {
    /// Opens the file in a directory that this process has locked with `lock`.
    ///
    /// # Errors
    /// If the directory cannot be used. The message says what to do.
    pub(crate) fn open(
        directory: &Path,
        lock: &File,
        fingerprint: &[u8; 32],
        slot: u8,
        incarnation: u64,
    ) -> Result<(Self, Option<LastLife>), StateError> {
        let file = directory.join(format!("life-{}", hex(fingerprint)));
        let fault = |error| StateError::Io(file.clone(), error);
        let metadata = lock.metadata().map_err(fault)?;
        // Not every file system knows the time of creation.
        let created = metadata.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        let created = created.map_or(0, |time| time.as_nanos());
        let boot_id = fs::read_to_string(BOOT_ID_PATH).unwrap_or_default().trim().to_owned();
        let mut life = Self {
            probe: file.with_extension("probe"),
            file: file.clone(),
            slot,
            incarnation,
            original: format!("{}-{created}", metadata.ino()),
            boot_id,
            written: Mutex::default(),
        };
        let last = match life.read() {
            Ok(None) => None,
            Ok(Some(record)) if life.is_own(&record) => {
                let token_floor = record.token_floor;
                // This process does not know the leases of the last one yet.
                life.written = Mutex::new(LifeRecord { token_floor, ..LifeRecord::default() });
                let seconds_max = u8::try_from(record.lease_seconds_max).unwrap_or(u8::MAX);
                let leases = LeaseRecord { joined: record.joined, seconds_max };
                let record_of_last = LifeRecord { token_floor, leases };
                let is_same_boot = !life.boot_id.is_empty() && record.boot_id == life.boot_id;
                Some(LastLife { record: record_of_last, is_same_boot })
            }
            Ok(Some(_)) => {
                warn!(?file, "from another slot or a copied directory; it does not count");
                None
            }
            Err(ReadError::Damaged(_)) => {
                warn!(?file, "damaged; it does not count");
                None
            }
            Err(ReadError::Io(file, error)) => return Err(StateError::Io(file, error)),
        };
        Ok((life, last))
    }

    /// Keeps these leases of the last process in the next records.
    pub(crate) fn with_leases(mut self, leases: LeaseRecord) -> Self {
        self.written.get_mut().unwrap_or_else(PoisonError::into_inner).leases = leases;
        self
    }

    fn read(&self) -> Result<Option<Record>, ReadError> {
        let sector = checked_file::read_sector(&self.file)?;
        let record = sector.map(|sector| Record::decode_length_delimited(&sector[..])).transpose();
        record.map_err(|_| ReadError::Damaged(self.file.clone()))
    }

    fn is_own(&self, record: &Record) -> bool {
        record.slot == u32::from(self.slot) && record.original == self.original
    }

    /// Records that this process takes part, and that every token granted so far is at most
    /// [`crate::limits::LIFE_TOKEN_COUNT_MAX`] above the floor.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn record(&self, token_floor: u64) -> Result<(), StateError> {
        self.write(|record| record.token_floor = record.token_floor.max(token_floor))
    }

    /// Records which leases this process may grant.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn record_leases(&self, leases: LeaseRecord) -> Result<(), StateError> {
        self.write(|record| record.leases = leases)
    }

    fn write(&self, change: impl FnOnce(&mut LifeRecord)) -> Result<(), StateError> {
        // Held during the write, so that no older record replaces a newer one.
        let mut written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        let mut next = *written;
        change(&mut next);
        let record = Record {
            slot: self.slot.into(),
            token_floor: next.token_floor,
            incarnation: self.incarnation,
            original: self.original.clone(),
            boot_id: self.boot_id.clone(),
            joined: next.leases.joined,
            lease_seconds_max: next.leases.seconds_max.into(),
        };
        let mut sector: Sector = [0; _];
        let encoded =
            record.encode_length_delimited(&mut &mut sector[..]).map_err(io::Error::other);
        encoded
            .and_then(|()| checked_file::store_sector(&self.file, &sector))
            .map_err(|error| StateError::Io(self.file.clone(), error))?;
        *written = next;
        Ok(())
    }

    /// Whether the directory still belongs to this process. The disk is written, because a file
    /// that is in memory can be read after its disk is gone.
    ///
    /// # Errors
    /// If the directory cannot be written or read.
    pub(crate) fn is_owner(&self) -> io::Result<bool> {
        let probe = File::options().create(true).truncate(false).write(true).open(&self.probe)?;
        // In place, so that a full disk is no fault.
        probe.write_all_at(&self.incarnation.to_be_bytes(), 0)?;
        probe.sync_data()?;
        // A read during a write could find a part of each content.
        let _written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        match self.read() {
            Ok(record) => Ok(record.is_some_and(|record| record.incarnation == self.incarnation)),
            Err(ReadError::Io(_, error)) => Err(error),
            Err(damaged) => Err(io::Error::other(damaged.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::directory::lock;

    fn open(directory: &Path, slot: u8, incarnation: u64) -> (LifeFile, Option<LastLife>) {
        let lock = lock(directory).expect("a directory of our own");
        LifeFile::open(directory, &lock, &[7; 32], slot, incarnation).expect("readable")
    }

    #[test]
    fn the_floor_is_read_by_the_next_process_of_the_slot() {
        let root = tempfile::tempdir().expect("a directory");
        let (life, last) = open(root.path(), 1, 5);
        assert_eq!(last, None);
        life.record(9).expect("written");
        life.record(7).expect("written");
        let last = open(root.path(), 1, 6).1.expect("recorded");
        assert_eq!(last.record.token_floor, 9, "it never falls");
        assert_eq!(last.is_same_boot, Path::new(BOOT_ID_PATH).exists());
        assert_eq!(open(root.path(), 2, 6).1, None, "another slot");
    }

    #[test]
    fn leases_are_unknown_until_the_process_has_recorded_them() {
        let root = tempfile::tempdir().expect("a directory");
        let leases = LeaseRecord { joined: 3, seconds_max: 30 };
        let life = open(root.path(), 1, 5).0;
        life.record(9).expect("written");
        life.record_leases(leases).expect("written");
        life.record(10).expect("written");
        let (life, last) = open(root.path(), 1, 6);
        assert_eq!(last.expect("recorded").record, LifeRecord { token_floor: 10, leases });
        life.record(11).expect("written");
        let last = open(root.path(), 1, 7).1.expect("recorded");
        assert_eq!(last.record.leases, LeaseRecord::default(), "the next process may grant more");
    }

    #[test]
    fn a_record_needs_no_new_file_so_that_it_fits_on_a_full_disk() {
        let root = tempfile::tempdir().expect("a directory");
        let life = open(root.path(), 1, 5).0;
        let inode = || fs::metadata(&life.file).expect("there").ino();
        life.record(9).expect("written");
        let first = inode();
        life.record_leases(LeaseRecord { joined: 3, seconds_max: 30 }).expect("written");
        assert_eq!(inode(), first);
    }

    #[test]
    fn a_restart_of_the_machine_is_noticed() {
        let root = tempfile::tempdir().expect("a directory");
        let mut life = open(root.path(), 1, 5).0;
        life.boot_id = "another run".to_owned();
        life.record(9).expect("written");
        assert!(!open(root.path(), 1, 6).1.expect("recorded").is_same_boot);
    }

    #[test]
    fn a_copy_is_not_a_second_original() {
        let root = tempfile::tempdir().expect("a directory");
        let (one, two) = (root.path().join("one"), root.path().join("two"));
        open(&one, 1, 5).0.record(9).expect("written");
        fs::create_dir(&two).expect("made");
        for file in fs::read_dir(&one).expect("readable").flatten() {
            fs::copy(file.path(), two.join(file.file_name())).expect("copied");
        }
        assert_eq!(open(&two, 1, 6).1, None);
        assert!(open(&one, 1, 6).1.is_some());
    }

    #[test]
    fn a_process_notices_that_another_one_owns_its_directory() {
        let root = tempfile::tempdir().expect("a directory");
        let first = open(root.path(), 1, 5).0;
        first.record(9).expect("written");
        assert!(first.is_owner().expect("readable"));
        let second = open(root.path(), 1, 6).0;
        second.record(9).expect("written");
        assert!(!first.is_owner().expect("readable"));
        assert!(second.is_owner().expect("readable"));
        fs::remove_dir_all(root.path()).expect("there");
        assert!(second.is_owner().is_err());
    }
}
