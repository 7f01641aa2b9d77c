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
use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use ticketing_engine::cluster::disk::foreign::{
    lease_time_left, logged_lease_time_left, may_have_been_member, other_slot,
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

/// The longest-lasting locks that another server or cluster has left in a directory.
#[derive(Debug)]
pub(crate) struct ForeignLocks {
    /// The marker or `state` file of the server that left the locks.
    file: PathBuf,
    pub(crate) time_left: Duration,
}

impl ForeignLocks {
    /// Finds the foreign locks that a cluster node must wait for. Returns `None` if the node may
    /// already have been a member, because its cluster waited for them on its first start.
    ///
    /// # Errors
    /// If the directory belongs to the same id with another number of slots.
    pub(crate) fn of_node(path: &Path, config: &ClusterConfig) -> Result<Option<Self>, StateError> {
        let has_member = |slot_count| {
            let files = NodeFiles::unlocked(Names::new(path, &config.id.fingerprint(slot_count)));
            files.is_ok_and(|mut files| {
                may_have_been_member(&mut files, memory::left_for_saved_locks_bytes())
            })
        };
        let configured = config.slot_count();
        if has_member(configured) {
            return Ok(None);
        }
        if let Some(found) = SLOT_COUNTS.into_iter().find(|count| has_member(*count)) {
            return Err(StateError::SlotCount { directory: path.to_owned(), found, configured });
        }
        let clusters = clusters(path).into_iter().map(|names| Self::in_log(&names));
        Ok(Self::longest(clusters.chain(Self::in_single_files(path))))
    }

    /// Finds the clusters' locks that a single server must wait for, and those clusters' newest
    /// token.
    ///
    /// A single server has no identity, so having its own files doesn't prove that it ran last.
    /// Fencing tokens show who did, because a single server seeds its tokens from the clock, and a
    /// node records [`token_after_single`]. The server must continue above the returned token, so
    /// that it waits only once.
    pub(crate) fn of_single(path: &Path) -> Option<(Self, u64)> {
        let later = later_clusters(path);
        let longest = Self::longest(later.iter().map(|(_, names)| Self::in_log(names)));
        longest.zip(later.iter().map(|(token, _)| *token).max())
    }

    fn longest(all: impl Iterator<Item = Self>) -> Option<Self> {
        all.max_by_key(|locks| locks.time_left).filter(|locks| !locks.time_left.is_zero())
    }

    fn in_log(names: &Names) -> Self {
        let time_left = NodeFiles::unlocked(names.clone()).map_or(LONGEST_LEASE, |mut files| {
            logged_lease_time_left(&mut files, HASH_SEED, &memory::left_for_saved_locks_bytes)
        });
        Self { file: names.marker(), time_left }
    }

    fn in_single_files(path: &Path) -> Option<Self> {
        let log = Names::single(path);
        let now = Instant::from_nanos(0);
        let time_left = match single::read(path, Loader::new(HASH_SEED, now)) {
            Ok(None) if !log.has_marker() => return None,
            Ok(Some(run)) if run.end == RunEnd::InLog && log.has_marker() => {
                return Some(Self::in_log(&log));
            }
            Ok(Some(run)) => {
                let saved = run.table.map(|table| lease_time_left(&table, now));
                saved.unwrap_or_default().max(run.lease_time_left)
            }
            Ok(None) | Err(_) => LONGEST_LEASE,
        };
        Some(Self { file: path.join(single::FILE_NAME), time_left })
    }
}

/// The newest token of the clusters that have used the directory since its last single server.
/// `None` if there are no such clusters.
pub(crate) fn later_cluster_token(path: &Path) -> Option<u64> {
    later_clusters(path).into_iter().map(|(token, _)| token).max()
}

/// The clusters that have used the directory since its last single server, each with its newest
/// token.
fn later_clusters(path: &Path) -> Vec<(u64, Names)> {
    let own = single::recorded_token(path);
    let token_of = |names: &Names| {
        let files = NodeFiles::unlocked(names.clone()).ok();
        files.and_then(|mut files| newest_token(&mut files).ok()).unwrap_or(0)
    };
    let all = clusters(path).into_iter().map(|names| (token_of(&names), names));
    all.filter(|(token, _)| Some(*token) > own).collect()
}

/// The token that a node records to show that it used the directory after the last single server.
///
/// Its cluster's tokens cannot show that. They count up from the time of the last election, so
/// they can be below those of a single server that ran on a machine before the node moved there.
pub(crate) fn token_after_single(path: &Path) -> u64 {
    single::recorded_token(path).map_or(0, |token| token.saturating_add(1))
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

impl fmt::Display for ForeignLocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "TICKETING_STATE_DIR: {} was left by another server or cluster, whose clients may \
             still hold locks, so no locks will be granted for {:.0} s after startup. If that \
             server or cluster stopped at least that long ago, you can empty the directory before \
             starting to skip the wait",
            self.file.display(),
            self.time_left.as_secs_f64().ceil()
        )
    }
}
