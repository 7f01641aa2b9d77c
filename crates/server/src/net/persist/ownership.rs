//! A node takes part in its cluster only while it owns its state directory.
//!
//! When a disk is attached to another machine, the old process may live on there without noticing.
//! The cluster could then begin again without it, while it still grants locks with others that live
//! on. So a node whose last successful check is too old sends nothing to its peers.

use super::disk::{NO_ANSWER, fail, in_time};
use crate::clock::boot_time;
use crate::limits::{DIRECTORY_CHECK_PAUSE, DIRECTORY_CHECK_TIME_MAX, DISK_RETRY_PAUSE};
use crate::net::peers::Peers;
use crate::storage::epoch_file::LifeFile;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use tracing::{error, info, warn};

/// The life file of this node, and until when its checks allow it to take part.
#[derive(Debug)]
pub(crate) struct Ownership {
    pub(crate) file: LifeFile,
    /// On the clock that also runs while the machine is suspended, in milliseconds.
    valid_until: AtomicU64,
    is_due: Notify,
}

impl Ownership {
    /// The process has just locked the directory.
    pub(crate) fn new(file: LifeFile) -> Self {
        let ownership = Self { file, valid_until: AtomicU64::new(0), is_due: Notify::new() };
        ownership.extend(boot_time());
        ownership
    }

    fn extend(&self, checked_at: Duration) {
        let until = (checked_at + DIRECTORY_CHECK_TIME_MAX).as_millis() as u64;
        self.valid_until.store(until, Ordering::Relaxed);
    }

    /// Whether the last successful check is recent enough. Otherwise the next one comes at once.
    pub(crate) fn is_valid(&self) -> bool {
        let is_valid = (boot_time().as_millis() as u64) < self.valid_until.load(Ordering::Relaxed);
        if !is_valid {
            self.is_due.notify_one();
        }
        is_valid
    }
}

/// Checks again and again whether this process owns its state directory.
pub(crate) async fn watch(peers: Arc<Peers>) {
    let Some(ownership) = peers.ownership.clone() else { return };
    let mut is_failing = false;
    loop {
        if is_failing {
            tokio::time::sleep(DISK_RETRY_PAUSE).await;
        } else {
            let _ = tokio::time::timeout(DIRECTORY_CHECK_PAUSE, ownership.is_due.notified()).await;
        }
        // Before a process is a member, its file belongs to the last one.
        if peers.shared.cluster(|engine, _| engine.member()).flatten().is_none() {
            ownership.extend(boot_time());
            continue;
        }
        let (checked_at, checked) = (boot_time(), Arc::clone(&ownership));
        let check = tokio::task::spawn_blocking(move || checked.file.is_owner());
        let delayed = || note_fault(&peers, &mut is_failing, NO_ANSWER);
        let reason = match in_time(pin!(check), delayed).await {
            Ok(Ok(true)) => {
                ownership.extend(checked_at);
                // After a long wait, only the next check shows that the directory is still ours.
                if ownership.is_valid() && std::mem::take(&mut is_failing) {
                    peers.shared.cluster(|engine, _| engine.set_disk_failing(false));
                    info!("TICKETING_STATE_DIR can be written again");
                }
                continue;
            }
            Ok(Ok(false)) => {
                error!("another process uses TICKETING_STATE_DIR; stopping");
                peers.shared.cluster(|engine, _| engine.lose_directory());
                return;
            }
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        note_fault(&peers, &mut is_failing, &reason);
    }
}

/// Tells the operator that the disk fails. Logs only the first failure in a row.
fn note_fault(peers: &Peers, is_failing: &mut bool, reason: &str) {
    if !std::mem::replace(is_failing, true) {
        peers.shared.cluster(|engine, _| engine.set_disk_failing(true));
        let seconds = DIRECTORY_CHECK_TIME_MAX.as_secs();
        warn!(
            reason,
            "cannot check TICKETING_STATE_DIR; if this lasts for {seconds} s, this node stops \
             taking part in the cluster"
        );
    }
}

/// Records the longest lease and the processes that have joined, whenever they change.
pub(crate) async fn record_leases(peers: Arc<Peers>) {
    let Some(ownership) = peers.ownership.clone() else { return };
    let (mut is_failing, mut is_first) = (false, true);
    loop {
        peers.shared.disk.notified().await;
        let wanted = || peers.shared.cluster(|engine, _| engine.leases_to_record()).flatten();
        while let Some(leases) = wanted() {
            let owner = Arc::clone(&ownership);
            let write = tokio::task::spawn_blocking(move || owner.file.record_leases(leases));
            let delayed = || fail(&peers.shared, &mut is_failing, NO_ANSWER);
            let reason = match in_time(pin!(write), delayed).await {
                Ok(Ok(())) => {
                    peers.shared.cluster(|engine, _| engine.leases_recorded(leases));
                    if std::mem::take(&mut is_first) {
                        info!("TICKETING_STATE_DIR knows the leases in use from now on");
                    }
                    if std::mem::take(&mut is_failing) {
                        info!("TICKETING_STATE_DIR can be written again");
                    }
                    continue;
                }
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            };
            fail(&peers.shared, &mut is_failing, &reason);
            tokio::time::sleep(DISK_RETRY_PAUSE).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::directory::lock;

    #[test]
    fn a_node_takes_part_for_20_s_after_the_last_check() {
        let root = tempfile::tempdir().expect("a directory");
        let lock = lock(root.path()).expect("a directory of our own");
        let file = LifeFile::open(root.path(), &lock, &[7; 32], 0, 1).expect("readable").0;
        let ownership = Ownership::new(file);
        assert!(ownership.is_valid());
        for (seconds, is_valid) in [(15, true), (20, false)] {
            ownership.extend(boot_time().saturating_sub(Duration::from_secs(seconds)));
            assert_eq!(ownership.is_valid(), is_valid, "{seconds} s ago");
        }
    }
}
