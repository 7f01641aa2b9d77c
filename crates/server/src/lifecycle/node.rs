//! Restores a cluster node from what its earlier processes have left.

use super::engine_settings::random;
use super::plan::node::decide;
use super::start_error::StartError;
use super::survey;
use crate::config::{ClusterConfig, Settings};
use crate::log_targets;
use crate::os::memory;
use crate::storage::foreign::other_slot_warning;
use crate::storage::grant_file::GrantFile;
use crate::storage::node_files::{Names, NodeFiles};
use std::path::Path;
use ticketing_engine::cluster::disk::{self, Finding, OpenSettings, Sizes, Store};
use ticketing_engine::cluster::node::{Node, NodeSettings};
use ticketing_engine::peer::version::Version;
use ticketing_lock_core::Instant;
use tracing::{info, warn};

/// A node before it serves.
pub(super) struct Started {
    pub(super) locks: Node,
    /// `None` without a state directory.
    pub(super) store: Option<Store<NodeFiles>>,
    /// The file that the node must create at its cluster's first grant.
    pub(super) grant_file: Option<GrantFile>,
}

/// Creates the node, from its state directory if it has one.
///
/// # Errors
/// If the directory cannot be used. The message says what to do.
pub(super) fn start(
    settings: &Settings,
    config: &ClusterConfig,
    node_settings: NodeSettings,
    now: Instant,
) -> Result<Started, StartError> {
    let names = |path| Names::new(path, &config.fingerprint());
    let path = settings.state_dir.as_deref();
    let files = path.map(|path| NodeFiles::open(names(path))).transpose()?;
    let plan = decide(survey::of_node(settings, config)?)?;
    plan.warnings.iter().for_each(|warning| warn!(target: log_targets::NODE_DISK, "{warning}"));

    let (mut node, store) = match path.zip(files) {
        None => (Node::new(node_settings, now), None),
        Some((path, files)) => {
            let mut opening = open_settings(&node_settings, random()?);
            opening.token_floor_min = plan.token_floor_min;
            let opened = disk::open(files, &opening, now);
            let (store, mut startup) = opened.map_err(|error| names(path).explain(error))?;

            report(startup.finding, path, config);
            startup.wait_for_foreign_leases(now.after(plan.foreign_time_left));
            (Node::restart(node_settings, startup, now), Some(store))
        }
    };
    if plan.assumes_old_leases {
        node.assume_old_leases();
    }
    let grant_file = plan.leaves_file.then(|| GrantFile::of(settings, config));
    Ok(Started { locks: node, store, grant_file })
}

fn report(finding: Finding, path: &Path, config: &ClusterConfig) {
    match finding {
        Finding::Damaged(_) | Finding::OtherSlot(_) => {
            let warning = other_slot_warning(path, config).unwrap_or_else(|| finding.to_string());
            warn!(target: log_targets::NODE_DISK, "{warning}");
        }
        Finding::NoLog | Finding::Resumed { .. } => {
            info!(target: log_targets::NODE_DISK, "{finding}");
        }
    }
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
