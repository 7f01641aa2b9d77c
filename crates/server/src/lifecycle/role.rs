//! The parts of starting, serving and stopping that differ between a single server, a durable
//! single server and a cluster node.

use super::durable::{self, DurableDisk, durable_server};
use super::engine_settings::{engine_settings, random};
use super::node;
use super::single::{SingleServer, single_server};
use super::start_error::StartError;
use super::state_choice::StateChoice;
use super::stop::{StopLimits, end_sessions};
use crate::clock::{Clock, unix_milliseconds};
use crate::config::{ClusterConfig, Settings};
use crate::credentials::comparison::OwnSettings;
use crate::credentials::{CredentialFiles, PeerCredentials, peer_tls};
use crate::driver::Shared;
use crate::driver::disk::node::NodeDisk;
use crate::driver::disk::single::Disk;
use crate::driver::node::SharedNode;
use crate::driver::propose::propose;
use crate::limits::{
    HAND_OVER_PAUSE, HAND_OVER_TIME_MAX, REDIRECT_TIME, SHUTDOWN_TIME_MAX, STOP_PATIENCE,
};
use crate::log_targets;
use crate::monitoring::node_log;
use crate::network::peers::Peers;
use crate::network::transport::linger::Lingering;
use crate::network::transport::reserved::ReservedPorts;
use crate::network::transport::runtime::start_lookup_thread;
use crate::storage::directory::Origin;
use crate::storage::single::Displaced;
use base16ct::lower::encode_string as hex;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use ticketing_auth::SINGLE_FINGERPRINT;
use ticketing_engine::cluster::disk::foreign::lease_time_left;
use ticketing_engine::cluster::membership::slot_history::BootstrapSettings;
use ticketing_engine::cluster::node::{Exit, NodeSettings};
use ticketing_engine::peer::ids::Incarnation;
use ticketing_engine::requests::{Engine, EngineSettings};
use ticketing_lock_core::Instant;
use ticketing_wire_codec::{Mode, Slot};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time;
use tracing::{error, info, warn};

/// The kind of server, with the parts that only this kind has.
pub(super) enum Role {
    /// A single server that isn't durable. See [`SingleServer`] for the fields.
    Single {
        disk: Option<Disk>,
        forgets_locks: bool,
    },
    Durable(SharedNode, DurableDisk),
    Node(Box<ClusterNode>),
}

/// A cluster node's engine, and the parts that connect it to its peers and its disk.
pub(super) struct ClusterNode {
    shared: SharedNode,
    config: ClusterConfig,
    listener: TcpListener,
    peers: Arc<Peers>,
    compared: OwnSettings,
    disk: Option<NodeDisk>,
}

/// Why a server ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// This node's lock state differs from the state that a majority of the nodes agree on.
    Diverged,
    /// The node can no longer be a member, for example because another process took over its slot.
    /// A single server has lost its state directory to another process, or with its disk.
    Removed,
    /// The server was stopped.
    Stopped,
}

/// A server that is shutting down.
pub(super) struct Stopping {
    limits: StopLimits,
    disk: Option<AnyDisk>,
    /// Whether this is a single server whose next start may treat all keys as free.
    forgets_locks: bool,
}

/// The storage to which a stopping server writes its final state, once all sessions have ended.
enum AnyDisk {
    Single(Disk),
    Durable(DurableDisk),
    Node(NodeDisk),
}

impl Role {
    /// Builds the role and engine that the settings ask for, restoring the engine from the state
    /// directory if there is one.
    pub(super) fn build(
        settings: &Settings,
        choice: &StateChoice,
        files: &mut CredentialFiles,
        ports: &mut ReservedPorts,
        clock: Clock,
    ) -> Result<(Arc<Shared>, Self), StartError> {
        let config = settings.cluster().map_err(|error| StartError::Config(error.into()))?;
        let log_directory = if settings.durable { settings.state_dir.as_deref() } else { None };
        match (config, log_directory) {
            (None, None) => {
                let SingleServer { shared, disk, forgets_locks } =
                    single_server(settings, choice, clock)?;
                Ok((shared, Self::Single { disk, forgets_locks }))
            }
            (None, Some(path)) => {
                let (shared, disk) = durable_server(settings, choice, path, clock)?;
                Ok((shared.to_shared(), Self::Durable(shared, disk)))
            }
            (Some(config), _) => {
                let node = cluster_node(settings, config, files, ports, clock)?;
                Ok((node.shared.to_shared(), Self::Node(Box::new(node))))
            }
        }
    }

    /// The mode that the server announces in its hello, and the fingerprint that a client's proof
    /// must cover.
    pub(super) fn identity(&self) -> (Mode, [u8; 32]) {
        match self {
            Self::Single { .. } | Self::Durable(..) => (Mode::Single, SINGLE_FINGERPRINT),
            Self::Node(node) => {
                let self_slot = Slot::new(node.config.slot).expect("checked against the slots");
                (Mode::Cluster { self_slot }, node.config.fingerprint())
            }
        }
    }

    /// Adds the role's tasks to `workers`, and returns when the server has to stop.
    pub(super) async fn serve(
        self,
        shared: &Arc<Shared>,
        workers: &mut JoinSet<()>,
        stop: impl Future<Output = ()>,
    ) -> (End, Stopping) {
        let forgets_locks = matches!(self, Self::Single { forgets_locks: true, .. });
        let (end, begun, patience, disk) = match self {
            Self::Single { disk: None, .. } => {
                stop.await;
                (End::Stopped, time::Instant::now(), STOP_PATIENCE, None)
            }
            Self::Single { disk: Some(disk), .. } => {
                // The temporary directory is often in memory, and nobody cleans up after a server.
                if shared.directory == Origin::Setting {
                    workers.spawn(disk.clone().keep_space(Arc::clone(shared)));
                }
                let end = serve_alone(shared, stop, disk.persist_wanted(shared)).await;
                let disk = (end == End::Stopped).then_some(AnyDisk::Single(disk));
                (end, time::Instant::now(), STOP_PATIENCE, disk)
            }
            Self::Durable(shared, disk) => {
                workers.spawn(propose(shared.clone()));
                let end = serve_alone(&shared, stop, disk.watch(&shared)).await;
                let begun = time::Instant::now();
                durable::answer_requests(&shared).await;
                (end, begun, STOP_PATIENCE, (end == End::Stopped).then_some(AnyDisk::Durable(disk)))
            }
            Self::Node(node) => {
                let ClusterNode { shared, listener, peers, compared, disk, .. } = *node;
                peers.start(listener, compared, workers);
                workers.spawn(node_log::report(shared.clone()));
                let (end, begun) = serve_in_cluster(&shared, &peers, stop).await;
                (end, begun, SHUTDOWN_TIME_MAX, disk.map(AnyDisk::Node))
            }
        };

        let limits = StopLimits { until: begun + SHUTDOWN_TIME_MAX, patience };
        (end, Stopping { limits, disk, forgets_locks })
    }
}

impl Stopping {
    /// Ends the sessions, and saves the state that the next start needs.
    pub(super) async fn finish(
        self,
        shared: Arc<Shared>,
        all_ended: mpsc::Receiver<()>,
        lingering: &Lingering,
    ) {
        let end = |disk| end_sessions(&shared, all_ended, lingering, disk, self.limits);
        match self.disk {
            None => {
                end(None).await;
                if self.forgets_locks {
                    report_forgotten_locks(&shared);
                }
            }
            Some(AnyDisk::Single(disk)) => end(Some(disk)).await,
            Some(AnyDisk::Durable(disk)) => {
                end(None).await;
                disk.close(shared).await;
            }
            Some(AnyDisk::Node(disk)) => {
                end(None).await;
                disk.close().await;
            }
        }
    }
}

/// Tells the operator how long to keep the server stopped. The sessions must have ended, so that no
/// lease can be granted or renewed afterwards.
fn report_forgotten_locks(shared: &Shared) {
    let (locks, time_left) =
        shared.read_locks(|table, _, now| (table.grant_count(), lease_time_left(table, now)));
    if locks > 0 {
        let seconds = time_left.as_secs_f64().ceil();
        warn!(
            target: log_targets::ROLE,
            locks,
            "forgetting held locks, because TICKETING_STATE_DIR is not set; wait {seconds} s for \
             their leases to expire before you start the server again, or a key can have two \
             holders"
        );
    }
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

/// Serves as a single server until `stop` completes, or until it has lost its state directory.
async fn serve_alone(
    shared: &Shared,
    stop: impl Future<Output = ()>,
    displaced: impl Future<Output = Displaced>,
) -> End {
    let cause = tokio::select! {
        () = stop => return End::Stopped,
        cause = displaced => cause,
    };

    let what = match cause {
        Displaced::ByServer => {
            "was replaced, and another server is running in the new one without knowing about this \
             server's locks; stopping"
        }
        Displaced::ByMount => {
            "is now on another device or mount, because a disk was mounted or detached; stopping. \
             Mount the right disk, and start the server again"
        }
    };
    error!(target: log_targets::ROLE, "{} {what}", shared.directory);
    End::Removed
}

/// Serves as a cluster node until it has to exit, or until `stop` completes, after which it tries
/// to hand over leadership. Returns the reason, and the time at which the shutdown began.
async fn serve_in_cluster(
    shared: &SharedNode,
    peers: &Peers,
    stop: impl Future<Output = ()>,
) -> (End, time::Instant) {
    tokio::select! {
        () = stop => {}
        exit = peers.wait_for_exit() => return (report_exit(exit), time::Instant::now()),
    }

    let begun = time::Instant::now();
    shared.engine(|engine, now| engine.begin_hand_over(now));
    let is_handed_over = || shared.engine(|engine, now| engine.is_handed_over(now));
    let handed_over = async {
        loop {
            while !is_handed_over() {
                time::sleep(HAND_OVER_PAUSE).await;
            }
            time::sleep(REDIRECT_TIME).await;
            // Another stopping node may have handed leadership to this one in the meantime.
            if is_handed_over() {
                return;
            }
        }
    };

    let until = begun + HAND_OVER_TIME_MAX + 2 * REDIRECT_TIME;
    if time::timeout_at(until, handed_over).await.is_err() {
        warn!(target: log_targets::ROLE, "leadership was not handed over in time; stopping anyway");
    }
    (End::Stopped, begun)
}

/// Logs why the node has to exit. The node marks its log as abandoned, so a restart is enough, and
/// nobody has to touch the state directory.
fn report_exit(exit: Exit) -> End {
    const REJOIN: &str = "stopping. Restart this node, and it will join as a new member";

    match exit {
        Exit::Diverged(index) => {
            error!(
                target: log_targets::ROLE,
                index,
                "this node's lock state differs from the majority's, because of a bug or faulty \
                 memory; {REJOIN}"
            );
            return End::Diverged;
        }
        Exit::Replaced => error!(
            target: log_targets::ROLE,
            "another process has taken over this node's slot; stopping. Only restart this node if \
             that process is no longer running"
        ),
        Exit::MissingEntries => {
            error!(
                target: log_targets::ROLE,
                "TICKETING_STATE_DIR lacks log entries that this node had acknowledged; {REJOIN}"
            );
        }
        Exit::Outdated => error!(
            target: log_targets::ROLE,
            "TICKETING_STATE_DIR is outdated: the cluster no longer accepts the member saved in \
             it; {REJOIN}"
        ),
        Exit::Superseded(slot) => error!(
            target: log_targets::ROLE,
            "the cluster was bootstrapped more than once, and the state of slot {slot} supersedes \
             this node's; {REJOIN}"
        ),
    }
    End::Removed
}

/// Builds a cluster node's engine, and binds its listener for peers.
fn cluster_node(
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
    let node::Started { locks, store, grant_file } =
        node::start(settings, &config, node_settings, now)?;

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
