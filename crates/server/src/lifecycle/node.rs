//! Builds a cluster node, from what its earlier processes have left.

use super::engine_settings::{engine_settings, random};
use super::plan::node::decide;
use super::start_error::StartError;
use super::survey;
use crate::clock::{Clock, unix_milliseconds};
use crate::config::{ClusterConfig, Settings};
use crate::credentials::comparison::OwnSettings;
use crate::credentials::{CredentialFiles, PeerCredentials, peer_tls};
use crate::driver::disk::node::NodeDisk;
use crate::driver::node::SharedNode;
use crate::log_targets;
use crate::network::peers::Peers;
use crate::network::transport::reserved::ReservedPorts;
use crate::network::transport::runtime::start_lookup_thread;
use crate::os::memory;
use crate::storage::foreign::other_slot_warning;
use crate::storage::grant_file::GrantFile;
use crate::storage::node_files::{Names, NodeFiles};
use base16ct::lower::encode_string as hex;
use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use ticketing_engine::cluster::disk::{self, Finding, OpenSettings, Sizes, Store};
use ticketing_engine::cluster::membership::slot_history::BootstrapSettings;
use ticketing_engine::cluster::node::{Node, NodeSettings};
use ticketing_engine::peer::ids::Incarnation;
use ticketing_engine::peer::version::Version;
use ticketing_engine::requests::{Engine, EngineSettings};
use ticketing_lock_core::Instant;
use tokio::net::TcpListener;
use tracing::{info, warn};

/// A cluster node's engine, and the parts that connect it to its peers and its disk.
pub(super) struct ClusterNode {
    pub(super) shared: SharedNode,
    pub(super) config: ClusterConfig,
    pub(super) listener: TcpListener,
    pub(super) peers: Arc<Peers>,
    pub(super) compared: OwnSettings,
    pub(super) disk: Option<NodeDisk>,
}

impl fmt::Display for ClusterNode {
    /// Formats the cluster fields of the line that the server prints at startup.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            " slot={} slots={} peers={} state={} fingerprint={}",
            self.config.slot,
            self.config.slot_count(),
            self.config.peer_listen,
            if self.disk.is_some() { "on" } else { "off" },
            hex(&self.config.fingerprint())
        )
    }
}

/// Builds a cluster node's engine, and binds its listener for peers.
pub(super) fn cluster_node(
    settings: &Settings,
    config: ClusterConfig,
    files: &mut CredentialFiles,
    ports: &mut ReservedPorts,
    clock: Clock,
) -> Result<ClusterNode, StartError> {
    let tokens = files.peer_tokens().expect("a node's settings have a token without a fault");
    let credentials = PeerCredentials::new(tokens, peer_tls(settings, files)?);
    settings.slot_warnings().for_each(|warning| warn!(target: log_targets::ROLE, "{warning}"));
    start_lookup_thread();
    let listener = ports
        .bind(config.peer_listen)
        .map_err(|error| StartError::Listen(error.for_setting("TICKETING_PEER_LISTEN")))?;

    let now = clock.now();
    let bootstrap = BootstrapSettings {
        slot: config.slot,
        slot_count: config.slot_count(),
        incarnation: Incarnation(u64::from_be_bytes(random()?)),
        bootstrap_until: bootstrap_until(&config, now),
        has_directory: settings.state_dir.is_some(),
        unix_milliseconds_at_zero: unix_milliseconds().saturating_sub(now.as_nanos() / 1_000_000),
    };
    let EngineSettings { connection_count_max, in_flight_count_max, table, hash_seed, .. } =
        engine_settings(settings, now)?;
    let seed = u64::from_be_bytes(random()?);
    let node_settings = NodeSettings { bootstrap, table, hash_seed, seed };

    let is_in_window = now < bootstrap.bootstrap_until;
    if settings.state_dir.is_none() && is_in_window {
        info!(
            target: log_targets::ROLE,
            "running without a state directory, so locks are only kept in memory"
        );
    }
    let (locks, store, leaves_file) = restore(settings, &config, node_settings, now)?;
    let grant_file = leaves_file.then(|| GrantFile::of(settings, &config));

    let mut engine = Engine::over(locks, connection_count_max, in_flight_count_max);
    engine.allow_long_holds(settings.long_holds);
    engine.allow_auto_step_down(settings.auto_step_down);
    let shared = SharedNode::new(engine, clock, grant_file);

    let disk = store.map(|store| NodeDisk::start(store, &shared));
    let disk = disk.transpose().map_err(StartError::State)?;
    let peers = Peers::new(shared.clone(), config.clone(), bootstrap.incarnation, credentials)
        .map_err(StartError::Thread)?;

    let compared = OwnSettings::new(settings, files.tokens());
    Ok(ClusterNode { shared, config, listener, peers, compared, disk })
}

/// The end of the bootstrap window on this process's clock.
fn bootstrap_until(config: &ClusterConfig, now: Instant) -> Instant {
    let unix_seconds = unix_milliseconds() / 1_000;
    if !config.id.may_bootstrap(unix_seconds) {
        return now;
    }
    let seconds_left = config.window_end_unix_seconds().saturating_sub(unix_seconds);
    now.after(Duration::from_secs(seconds_left))
}

/// Creates the node, from its state directory if it has one. Also returns that directory's store,
/// and whether the node must create a file at its cluster's first grant.
fn restore(
    settings: &Settings,
    config: &ClusterConfig,
    node_settings: NodeSettings,
    now: Instant,
) -> Result<(Node, Option<Store<NodeFiles>>, bool), StartError> {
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
    Ok((node, store, plan.leaves_file))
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
