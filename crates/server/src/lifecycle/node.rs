//! Restores a cluster node from what its earlier processes have left.

use crate::config::ClusterConfig;
use crate::log_targets;
use crate::os::memory;
use crate::storage::directory::StateError;
use crate::storage::foreign::{ForeignLocks, other_slot_warning, token_after_single};
use crate::storage::grant_file::GrantFile;
use crate::storage::node_files::{Names, NodeFiles};
use std::path::Path;
use ticketing_engine::cluster::disk::{self, Finding, OpenSettings, Sizes, Store};
use ticketing_engine::cluster::node::{Node, NodeSettings};
use ticketing_engine::limits::OLD_LEASES_WAIT_SECONDS;
use ticketing_engine::peer::version::Version;
use ticketing_lock_core::Instant;
use tracing::{info, warn};

/// Opens the state directory and creates the node from its content. `log_id` must be secret and
/// random.
///
/// # Errors
/// If the directory cannot be used. The message says what to do.
pub(super) fn restart(
    path: &Path,
    config: &ClusterConfig,
    settings: NodeSettings,
    log_id: [u8; 32],
    now: Instant,
) -> Result<(Node, Store<NodeFiles>), StateError> {
    let names = Names::new(path, &config.fingerprint());
    let files = NodeFiles::open(names.clone())?;
    let foreign = ForeignLocks::of_node(path, config)?;

    let token_floor_min = token_after_single(path);
    let opening = OpenSettings { token_floor_min, ..open_settings(&settings, log_id) };
    let opened = disk::open(files, &opening, now);
    let (store, mut startup) = opened.map_err(|error| names.explain(error))?;

    if let Some(foreign) = foreign {
        warn!(target: log_targets::NODE_DISK, "{foreign}");
        startup.wait_for_foreign_leases(now.after(foreign.time_left));
    }
    match startup.finding {
        Finding::Damaged(_) => warn!(target: log_targets::NODE_DISK, "{}", startup.finding),
        finding @ Finding::OtherSlot(_) => {
            warn!(
                target: log_targets::NODE_DISK,
                "{}",
                other_slot_warning(path, config).unwrap_or_else(|| finding.to_string())
            );
        }
        Finding::NoLog | Finding::Resumed { .. } => info!(
            target: log_targets::NODE_DISK,
            "{}",
            startup.finding
        ),
    }
    Ok((Node::restart(settings, startup, now), store))
}

/// Keeps a second bootstrap within the window from granting keys that are still held. If the node
/// `needs_file`, returns the file that it must create at its cluster's first grant.
pub(super) fn guard_bootstrap(
    node: &mut Node,
    config: &ClusterConfig,
    needs_file: bool,
) -> Option<GrantFile> {
    let file = GrantFile::of(&config.fingerprint());
    if needs_file && let Some(warning) = describe_unusable(&file) {
        warn!(target: log_targets::NODE_DISK, "{warning}");
        node.assume_old_leases();
    } else if file.exists() {
        node.assume_old_leases();
    }
    needs_file.then_some(file)
}

/// The warning for a node that needs this file, if it couldn't create it.
pub(super) fn describe_unusable(file: &GrantFile) -> Option<String> {
    let error = file.check_usable().err()?;
    Some(format!(
        "cannot create {}: {error}. This node therefore can't tell a first start from a restart, \
         so a cluster that it helps to bootstrap will grant nothing for \
         {OLD_LEASES_WAIT_SECONDS} s",
        file.path().display()
    ))
}

pub(super) fn open_settings(node: &NodeSettings, log_id: [u8; 32]) -> OpenSettings<'static> {
    OpenSettings {
        slot: node.bootstrap.slot,
        version: Version::NEWEST,
        table: node.table,
        hash_seed: node.hash_seed,
        seed: node.seed,
        log_id,
        sizes: Sizes::USUAL,
        token_floor_min: 0,
        memory_left: &memory::left_for_saved_locks_bytes,
    }
}
