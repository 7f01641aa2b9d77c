//! The locks that another server or cluster has left in a state directory.
//!
//! Changing the number of nodes takes a new cluster identity, which starts without the old locks,
//! although their holders may still be working. So the new cluster grants nothing until those
//! leases must be over. Saved leases do not age while no server runs.
//!
//! Not every case can be detected. A follower that lagged lacks the latest grants. A node of
//! version 0.1.2 or earlier did not record that it ran after a single server, such as the one
//! started by installing the OS package. And the nodes of an earlier identity resume from their own
//! files, so they ignore the files of a cluster that ran in between.

use super::directory::{PREFIX_OF_MARKERS, StateError};
use super::node_files::{Names, NodeFiles};
use super::single::{self, RunEnd};
use crate::config::ClusterConfig;
use crate::os::memory;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use ticketing_engine::cluster::disk::foreign::{
    has_log, lease_time_left, logged_locks, may_have_been_member, other_slot,
};
use ticketing_engine::cluster::disk::newest_token;
use ticketing_lock_core::limits::LEASE_SECONDS_MAX;
use ticketing_lock_core::{Instant, Loader, lease_time};

/// The numbers of slots that a cluster can have.
const SLOT_COUNTS: [u8; 2] = [3, 5];
/// The hash seed for loading another server's lock table. A fixed seed is enough, because that
/// table is read once and gets no new keys from clients.
const HASH_SEED: [u8; 16] = [0; 16];
const LONGEST_LEASE: Duration = lease_time(LEASE_SECONDS_MAX);

/// What other servers or clusters have left in a directory.
#[derive(Clone, Debug)]
pub(crate) struct ForeignLocks {
    /// The marker or `state` file of the server whose leases last longest.
    pub(crate) file: PathBuf,
    /// How long those leases may still run.
    pub(crate) time_left: Duration,
    /// The newest token that any of these servers has recorded, or 0 if none is known.
    pub(crate) token: u64,
}

impl ForeignLocks {
    pub(crate) fn of_clusters(path: &Path) -> Option<Self> {
        Self::of_clusters_after(path, None)
    }

    /// Finds the clusters that have used the directory since its last single server.
    ///
    /// A single server has no identity, so having its own files doesn't prove that it ran last.
    /// Fencing tokens show who did, because each kind of server records a token that covers the
    /// other kind's.
    pub(crate) fn of_later_clusters(path: &Path) -> Option<Self> {
        Self::of_clusters_after(path, single::recorded_token(path))
    }

    fn of_clusters_after(path: &Path, earlier_token: Option<u64>) -> Option<Self> {
        let read = |names: Names| {
            let files = NodeFiles::unlocked(names.clone()).ok();
            let token = files.and_then(|mut files| newest_token(&mut files).ok()).unwrap_or(0);
            (Some(token) > earlier_token).then(|| Self::in_log(&names, token))
        };
        clusters(path).into_iter().filter_map(read).reduce(|one, other| {
            let token = one.token.max(other.token);
            Self { token, ..if one.time_left > other.time_left { one } else { other } }
        })
    }

    pub(crate) fn of_single_server(path: &Path) -> Option<Self> {
        let log = Names::single(path);
        let now = Instant::from_nanos(0);
        let token = single::recorded_token(path).unwrap_or(0);
        let time_left = match single::read(path, Some(Loader::new(HASH_SEED, now))) {
            Ok(None) if !log.has_marker() => return None,
            Ok(Some(run)) if run.end == RunEnd::InLog && log.has_marker() => {
                return Some(Self::in_log(&log, token));
            }
            Ok(Some(run)) => {
                let saved = run.table.map(|table| lease_time_left(&table, now));
                saved.unwrap_or_default().max(run.lease_time_left)
            }
            Ok(None) | Err(_) => LONGEST_LEASE,
        };
        Some(Self { file: path.join(single::FILE_NAME), time_left, token })
    }

    fn in_log(names: &Names, token: u64) -> Self {
        let time_left = replay_log(names).map_or(LONGEST_LEASE, |(left, _)| left);
        Self { file: names.marker(), time_left, token }
    }

    /// What a server says if it waits for these leases. `None` if none is left.
    pub(crate) fn warning(&self) -> Option<String> {
        (!self.time_left.is_zero()).then(|| {
            format!(
                "TICKETING_STATE_DIR: {} was left by another server or cluster, whose clients may \
                 still hold locks, so no locks will be granted for {:.0} s after startup",
                self.file.display(),
                self.time_left.as_secs_f64().ceil()
            )
        })
    }
}

/// How long the leases in a log may still run, and its last token. `None` if its locks can't be
/// read.
pub(super) fn replay_log(names: &Names) -> Option<(Duration, u64)> {
    let mut files = NodeFiles::unlocked(names.clone()).ok()?;
    logged_locks(&mut files, HASH_SEED, &memory::left_for_saved_locks_bytes)
}

/// Whether the directory may have belonged to a member of this cluster.
///
/// # Errors
/// If the directory belongs to the same id with another number of slots.
pub(crate) fn was_member(path: &Path, config: &ClusterConfig) -> Result<bool, StateError> {
    let has_member = |slot_count| {
        let files = NodeFiles::unlocked(Names::new(path, &config.id.fingerprint(slot_count)));
        files.is_ok_and(|mut files| {
            may_have_been_member(&mut files, memory::left_for_saved_locks_bytes())
        })
    };
    let configured = config.slot_count();
    match [configured].into_iter().chain(SLOT_COUNTS).find(|count| has_member(*count)) {
        Some(found) if found != configured => {
            Err(StateError::SlotCount { directory: path.to_owned(), found, configured })
        }
        found => Ok(found.is_some()),
    }
}

/// The newest token of this cluster's member in the directory. `None` if it has no log there.
pub(crate) fn logged_token(path: &Path, config: &ClusterConfig) -> Option<u64> {
    let mut files = NodeFiles::unlocked(Names::new(path, &config.fingerprint())).ok()?;
    has_log(&mut files, memory::left_for_saved_locks_bytes())
        .then(|| newest_token(&mut files))?
        .ok()
}

/// The warning for a node whose directory belongs to another slot of its cluster.
pub(crate) fn other_slot_warning(path: &Path, config: &ClusterConfig) -> Option<String> {
    let mut files = NodeFiles::unlocked(Names::new(path, &config.fingerprint())).ok()?;
    let found = other_slot(&mut files, config.slot, memory::left_for_saved_locks_bytes())?;
    Some(format!(
        "TICKETING_STATE_DIR is that of slot {found}, but TICKETING_SLOT is {}; if either is \
         wrong, stop this node and correct it, before the node joins and overwrites those files",
        config.slot
    ))
}

/// The clusters that have a marker in the directory.
fn clusters(path: &Path) -> Vec<Names> {
    let names = fs::read_dir(path).into_iter().flatten().flatten().filter_map(|file| {
        let name = file.file_name();
        let digits = name.to_str()?.strip_prefix(PREFIX_OF_MARKERS)?;
        let fingerprint = base16ct::lower::decode_vec(digits).ok()?.try_into().ok()?;
        Some(Names::new(path, &fingerprint))
    });
    names.collect()
}
